// Package remote gives engines their connections and the files of the node, and calls the JSON APIs of
// external servers for them.
//
// # Outside
//
// An engine receives an Outside with each request, and reaches the network and the node's files only
// through it. So the sender of the request decides what a mount may reach. test/arch refuses an engine
// that dials or opens a file by itself. The system's root certificates are public, and serve every engine.
//
// Two users of the network belong to the cluster and to no mount, and always have the node's rights:
// audit devices, and the client of a migration's old server.
//
// # Namespaces
//
// Outside.For derives the Outside of a namespace, which has no files and no environment. Its guard resolves each
// name, and refuses the addresses of guardedRanges and of the cluster's nodes unless the root namespace has allowed
// them. Every connection starts there, also that of a redirect or of a driver's second host.
//
// # Calls of a Server
//
// A call ends within ten seconds or when its context ends, and the size of its response is limited.
// The number of calls in flight to one server is limited too, and excess calls fail immediately.
// Otherwise one unresponsive server would occupy all request slots of the node. Redirects are
// followed only within the same server, because requests carry credentials.
//
// Failures are engine.Unreachable errors. Unauthenticated clients see their text, so it names the
// kind of failure ("did not answer in time") but never an address, a body or a credential.
package remote
