// Command compare sends the same generated roles and requests for PKI, SSH and transit to Grove and
// to a peer, such as OpenBao, and reports how the answers differ. It works in mounts of its own,
// which it removes at its end. A seed repeats the cases; the keys are new in each run.
//
// The exit code is 0 if docs/api-differences.md explains every difference. It is 1 for an unknown
// kind of difference or a scenario with few accepted cases, and 2 if the run itself fails.
//
// # A run
//
// scripts/compare sends 6,000 different combinations of roles and requests, and compares statuses,
// fields and parsed certificates. Both servers import the same issuers and restore the same transit
// keys, and Grove must decrypt and verify what the peer has made. Start both with `server -dev
// -dev-root-token-id=root` and a -dev-listen-address of their own. CI has no peer, and runs only
// the tests of the package.
//
//	scripts/compare -grove http://127.0.0.1:8200 -peer http://127.0.0.1:8300 -seed 1
//
// # The report
//
// The report groups the differences into kinds, each with a shrunk example that -case repeats. A
// scenario has too few accepted cases if both servers accept less than a tenth of them.
//
// Mend an unknown kind, with a test beside the engine. If the difference prevents harm, name that
// harm in a row of docs/api-differences.md, and add a narrow predicate to known_*.go. The known
// kinds are those of OpenBao 2.6.2.
//
// # Limits
//
// A run does not compare warnings, the wording of errors, or the order of names and usages in a
// certificate. Its tokens have the policy "root" and no entity, so it tests neither policies nor
// identity templates.
package main
