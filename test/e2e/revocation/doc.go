// Package revocation checks by logging in that a revoked database user is gone (promise P28).
//
// A seed starts three nodes and a real PostgreSQL, MariaDB or Redis. It issues, renews and revokes
// users, while the database moves, pauses and turns read-only, and nodes are lost. It judges that:
//
//   - No user logs in or keeps a session once Grove says that its lease is gone.
//   - Within a minute of the last repair, all ended leases are gone. Nobody retries them.
//   - The users of live leases log in.
//   - No view or function of a user gains the rights of Grove's account.
//   - A node that is lost inside a transaction does not block the others, nor does an earlier
//     address that fails block the present one.
//
// The test sees only processes and the API, so -e2e.binary can name any server. A seed fixes the
// choices, but not the timing.
//
//	seeds_test.go        the flags, and the course of a seed
//	steps_test.go        the table of all steps
//	lease_steps_test.go  issuing, renewing and revoking
//	fault_steps_test.go  faults, moves and their repairs
//	checks_test.go       the judgement
//	model_test.go        the tokens, leases and servers that the test knows
//	client_test.go       requests to the nodes
//	relay_test.go        the network between the nodes and a database
//	dialect_test.go      what differs between the databases; one further file for each
package revocation
