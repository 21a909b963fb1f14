// Package selfinit creates a cluster without an operator, from the initialize blocks of OpenBao's
// configuration. The nodes elect one founder, which initializes the cluster, sends the configured
// requests with the root token, and revokes that token.
//
// Contract:
//   - If every node lists all others in retry_join, at most one becomes the founder; see
//     election.go. A node that finds a cluster never runs the requests.
//   - From its election until the root token is revoked, the founder answers every request from the
//     network with a 503, also after a restart. No client and no joining node sees a cluster that is
//     half configured, and the root token in the progress file is of no use to anybody.
//   - After a crash or a failed request, the next start continues with the first request that has
//     not succeeded. Writes with the root token carry an idempotency key, so a write whose answer
//     was lost is not repeated.
package selfinit
