// Package plugin runs most plugins of Vault and OpenBao unchanged as child processes, and speaks their
// two gRPC protocols: Backend that of login methods and secrets engines, and DatabaseClient that of
// databases. It knows nothing of Raft, leases or routes, and its API has no protobuf types.
//
// # Contract
//
// A Runner costs nothing until a plugin is used. It starts only files that lie directly in its
// directory, and compares their SHA-256 at each start. A plugin runs from its place there, and so
// finds the files beside it.
//
// A plugin is trusted code with the rights of the server. It gets its registered arguments and
// environment, and only the few variables of the server that tell where it runs. Both directions use
// mutual TLS on Unix sockets in a private folder.
//
// A call has three outcomes: an answer, which may be a Refusal; an Error that was certainly not
// dispatched; and an Error whose outcome is unknown. No call is repeated.
//
// # Supervision
//
// A process that ends, or stops answering, is killed with SIGKILL and started again after a growing
// pause. The next process starts only after every storage call of the previous one has returned. On
// Linux the kernel kills all plugins when the server dies; other systems have no such signal.
//
//	Backend, DatabaseClient  the protocols
//	supervisor               keeps one process running, and bounds its calls
//	process                  one run: handshake, health checks, release of its resources
//	command                  the child process, as go-plugin sees it
//	program, socketDir       the verified file, and the folder of the sockets
//
// # Decisions
//
// Grove imports only the wire types of OpenBao's SDK. Vault's SDK speaks the same protocol, and the
// two do not compile in one module.
package plugin
