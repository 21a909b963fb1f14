// Package lease stores the leases of external resources, such as database users, and the queue of
// resources to revoke.
//
// # Contract
//
// A Table is a value without clock, lock or goroutine. Its visible behaviour depends only on the
// sequence of operations.
//
// # States
//
// A row describes one resource, from before its creation until its confirmed removal:
//
//	            commit              revoked or expired              resource removed
//	Intended ───────────► Active ──────────────────────► Revoking ──────────────────► deleted
//	    │                                                    ▲
//	    └────────────────────────────────────────────────────┘
//	                    abandoned or timed out
//
// Every row passes through Revoking, so no resource is forgotten. An intent stays when its token
// dies, because an engine may still be creating its resource, but it can no longer be committed.
//
// # Death
//
// For readers, a lease is dead as soon as it expires, its prefix is revoked, or its token dies (the
// caller checks that in the forest). Its row moves to Revoking later: OwnerRemoved records a
// removed token in O(1), and Reclaim processes tokens, prefixes and deadlines in bounded steps.
// Moving 100,000 rows in one step would stall the cluster, and a scan by the leader could miss
// some.
//
// # The queue
//
// Each mount has its own queue, so that an unreachable database does not delay other mounts.
// Revocations are ordered by their next attempt, then by their turn. Revocations of the same
// resource run one at a time, in the order of their turns. A parked revocation blocks no others.
// It keeps the time of its next attempt, at which the leader probes a target that was unreachable.
//
// # Invariants
//
// Check verifies them by rebuilding every index from the rows:
//   - A row that is Active, or Intended without OwnerRemoved, has one owner: a token that is alive
//     or not yet removed.
//   - Every owner has rows and a unique number, so a later token with the same hash inherits no
//     leases.
//   - An Intended or Active row is in the deadline index once.
//   - A Revoking row is in the queue of its mount if and only if it is not parked and is the first
//     for its resource.
package lease
