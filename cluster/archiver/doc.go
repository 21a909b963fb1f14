// Package archiver connects a cluster to its archive. On a primary, the leader ships the log. On any other
// cluster, the leader follows the archive into an inert machine, which a promotion installs.
//
// # Contract
//
//   - The shipper only reads the log after it is applied. No request waits for it, or for the store.
//   - A cluster that has seen a claim against it never serves again by itself: its role is replicated.
//   - A node that starts or was cut off looks for claims before it serves. See CheckServing for what
//     happens if the store does not answer.
//
// # Decisions
//
// The progress of the shipper is not replicated, because recording it would be a write to ship. Each
// leader finds the end in the archive.
//
// The tenure is replicated. A primary that finds an earlier one at the end of the archive therefore knows
// that the store has missed its promotion, and claims the archive without an operator.
//
// A standby is an ordinary cluster with its own members, keys and log. The state of the primary is a machine
// in its leader's memory, so nothing can act on it, and a promotion is a restore. A new leader reads
// the newest base again.
//
// A standby announces itself in the archive, because the sites have no other connection (announcement.go).
// The primary replicates that, since it must know it when the store is down. Silence of the standby
// proves nothing, so only an operator ends the expectation.
//
// Each node of a standby copies the end of the archive to its disk, without a replay. An election does not
// consider those copies, so a leader without the store reads the newest one of any member.
//
// The copies are the unchanged objects, which need no further format or key. Saving the replayed
// state would cost constant snapshots, and memory on every node. The entries of the primary cannot
// enter the standby's own log, because they name the primary's members, sessions and indexes.
//
// The shipper reads the log once a second, so an idle cluster writes nothing. A queue would grow in
// an outage of the store, and vanish in a failover.
//
// A promotion takes a seal key that the keys of the old primary cannot open (locked_out_keys.go).
// The store may have lost a rotation, so linked keys could readmit the holders that it has locked
// out.
//
// A promotion reports no loss only if the demoted cluster confirms that (handover.go), because that
// cluster may have served while the store was down.
//
// A successor accepts a batch token or a JWT of its predecessor only if the inherited state has a
// later entry, and is at most two seconds older. Nodes propose such entries (unlogged_tokens.go).
// This fences a replaced primary without comparing the clocks of two sites.
package archiver
