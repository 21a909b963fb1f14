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
// # Gates
//
// Every call passes the gate of its target: through Outside.Call, or through an HTTP client of this package. A gate
// has MaxCalls places. Further calls wait until the deadline of their request, and their clients take turns. A request
// holds no slot of the node from its first call on, so a slow server delays only its own mounts.
//
// A target is silent when as many calls in a row as it has places have failed without an answer. While it is silent
// and its places are taken, calls are refused at once, but for one probe a second. The first answer opens the gate
// again. A *CallError tells a target that did not answer from one that was not asked.
//
// An engine has no timeout of its own. See Timeout for the steps that are shorter than a request.
//
// All calls to one server share one gate, because a limit in each engine would refuse bursts at
// healthy servers. Without any limit, a silent server could take the whole node.
//
// # Calls of a Server
//
// The size of a response is limited. Redirects are followed only within the same server, because requests carry
// credentials.
//
// Failures are engine.Unreachable errors. Unauthenticated clients see their text, so it names the
// kind of failure ("did not answer in time") but never an address, a body or a credential.
package remote
