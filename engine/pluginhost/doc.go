// Package pluginhost runs the login methods and secrets engines of external plugins in a cluster.
//
// Plugins keep caches and timers, and assume that no other process has their storage. So each mount has one
// process, on its owner node, and the other nodes forward their calls:
//
//	receiving node                      owner
//	gates, audit, charge and intent ──► plugin ──► storage, fenced by the epoch
//	                                ◄── lease committed
//
// # Owners
//
// Any node with the binary claims a mount that has no owner, and takes a new epoch for each start. Voters come first.
// An owner releases its mount when it stops, loses the binary, or finds a node that suits the mount better. The leader
// only deposes an owner that does not answer, so an election moves nothing. Every other change drains the mount first.
//
// # Contract
//
//   - A call that may have reached a plugin is never sent again, and its caller's departure does not cancel it.
//   - The owner commits a lease before it answers. A lease that no client gets is revoked.
//   - The process of a mount that is gone only revokes leases, and runs only for that. So does that of a
//     secrets plugin in a restored copy.
//   - Every stored value is encrypted. A deposed process can neither write nor go on reading.
//   - While the catalog is empty, a Host has no process and makes no call.
//
// # Decisions
//
// With two processes on one storage, their caches would accept a single-use secret twice, and their
// timers would each rotate the same password.
//
// The owner need not be the leader, so an election interrupts no rotation. Only the leader deposes
// an owner, because two nodes that cannot reach each other would take a mount from each other
// without end.
package pluginhost
