// Package remote calls the JSON APIs of external servers for engines.
//
// # Contract
//
// A call ends within ten seconds or when its context ends, and the size of its response is limited.
// The number of calls in flight to one server is limited too, and excess calls fail immediately.
// Otherwise one unresponsive server would occupy all request slots of the node. Redirects are
// followed only within the same server, because requests carry credentials.
//
// Failures are engine.Unreachable errors. Unauthenticated clients see their text, so it names the
// kind of failure ("did not answer in time") but never an address, a body or a credential.
package remote
