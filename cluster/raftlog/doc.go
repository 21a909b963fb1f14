// Package raftlog stores Raft's log (hashicorp/raft-wal) and votes (raft-boltdb). It adds checks
// that these libraries lack, because a node that forgets acknowledged entries can undo a write of
// the whole cluster:
//
//   - Every entry carries a CRC-32C of its index, term, type and data, from the leader's first
//     write to the replica that applies it.
//   - The file "acknowledged" records the end of the log, the term and the vote, so that a
//     log that has lost its end is recognized. The file is mapped into memory and not synced on its
//     own: after a power cut it can be older than the log, which is harmless.
//   - Inspect finds damage before Raft starts and reports the remaining entries. It changes
//     nothing: the caller decides whether other nodes have the missing entries, and then opens the
//     log.
//   - A full disk only delays writes: they resume when there is room.
//
// With a disk key, entries and votes are encrypted on the disk only.
// Raft and other nodes see them in clear.
//
// Segments are filled with zeros before use, so that an append needs one fdatasync and changes no
// metadata of the file system.
//
// # Decisions
//
// The log is raft-wal, because appending 3 kB takes one sync and 91–97 µs. With raft-boltdb it
// takes two syncs and 300 µs (ext4 without a journal).
//
// Term and vote are one transaction of raft.db, with two syncs instead of six (votes.go). The vote
// is not kept in a separate file, because a rollback to an earlier release would forget it there.
//
// A write to the log fails at its deadline only if a quorum can do without this node's disk
// (store.go). Otherwise the leader would step down for a successor that stalls too.
package raftlog
