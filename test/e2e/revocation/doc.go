// Package revocation checks by logging in that a revoked database user is gone (promise P28).
//
// A seed starts three nodes and a real PostgreSQL, MariaDB or Redis. It issues and renews users,
// and revokes them by lease, tree, prefix and incident. Meanwhile the database moves, pauses and turns
// read-only, nodes are lost, and users own objects. PostgreSQL and MariaDB get a real replica, which lags,
// shares a balancer with its primary, and takes over. Grove's account is a superuser, or has only the
// rights of a hosted database. The seed checks that:
//
//   - No user logs in or keeps a session once Grove says that its lease is gone.
//   - Within a minute of the last repair, all ended leases are gone. Nobody retries them.
//   - Replication goes on, and a replica that has caught up refuses the same users.
//   - The users of live leases log in.
//   - No view or function of a user gains the rights of Grove's account.
//   - A node that is lost inside a transaction does not block the others, nor does an earlier
//     address that fails block the present one.
//   - No account is left after all tokens have ended. If a node is lost while it creates a user, nobody
//     gets the password, and the revocation of that user begins two minutes after the request.
//
// CI plays the first three seeds, one for each database. This command plays more:
//
//	go test ./test/e2e/revocation -count=1 -v -timeout=30m -revocation.seeds=100
//
// The flag -revocation.seed names the first seed, and a failure prints its seed and steps. The test needs
// Linux, and skips a database that is not installed. It plays 16 seeds at once. On a busy machine,
// lower -revocation.parallel, or starved nodes miss their deadlines.
//
// The test sees only processes and the API, so -e2e.binary can name the absolute path of any server,
// such as an earlier release. A seed fixes the choices, but not the timing.
//
//	seeds_test.go          the flags, and the course of a seed
//	steps_test.go          the table of all steps
//	lease_steps_test.go    issuing, renewing and revoking
//	fault_steps_test.go    faults, moves and their repairs
//	replica_steps_test.go  lag, balancers and switchovers
//	checks_test.go         the judgement
//	model_test.go          the tokens, leases and servers that the test knows
//	client_test.go         requests to the nodes
//	relay_test.go          the network between the nodes and a database
//	dialect_test.go        what differs between the databases; one further file for each
package revocation
