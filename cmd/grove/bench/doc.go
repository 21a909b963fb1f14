// Package bench is a load generator for the token API. It measures rates, latencies, and whether
// the guarantees of a token store hold meanwhile.
//
// # Contract
//
// Run runs the workloads of a Config one after the other and returns a Result for each. All tokens
// of a run descend from one token, which is revoked at the end; so one request also removes tokens
// whose creation had no answer. Only the workload fill and Config.Keep leave tokens behind.
//
// # Counting
//
//   - A request counts once, as a success or by the status of its failure. Latencies are those of
//     successes: a fast refusal would improve the percentiles.
//   - At a fixed rate, a latency starts when the request was due, so that a server that stalls
//     cannot hide the requests that it delayed. Requests that were due and never sent are counted
//     apart.
//   - A rate counts the answers within the measured phase. Requests that end later appear in the
//     latencies only.
//   - A result is invalid if less than half of the requests succeeded, or if survivors or writes
//     could not be looked up. An invalid result, a broken guarantee and a failed clean-up are
//     errors of Run.
//
// # Workloads and clients
//
// Each client has one HTTP/1.1 connection, written and read on its own goroutine, because
// net/http's client uses about as much processor time as the server under test, often on the same
// machine. It follows no redirects. The baseline server for comparison is a process of its own, as
// real servers are.
//
// The tree workload runs only one bystander, a client that looks up an unrelated token, per node.
// It measures their longest wait, which a full load would distort. The failover workload never
// retries a create, which could create two tokens, and looks up every acknowledged token at the
// end.
package bench
