// Package archive stores the log of a cluster in a bucket or a folder, and replays it. It also
// encrypts single backups with the same keys (backup.go).
//
// # Contract
//
//   - A replay gives exactly the state that the cluster had, or a DamageError with the object at fault
//     and the last good moment. Only the loss of the very last objects leaves no trace in the store.
//   - Each object has one writer: objects are created on the condition that their name is free. A writer
//     also looks for the name first, in case the store has begun to ignore that condition.
//   - A cluster finds its successor as long as the store has the successor's claim or its last objects.
//   - Without a seal key, the objects reveal their sizes and times, and the indexes of the bases.
//
// # Layout
//
//	log/<number ÷ 1000>/<number>            the chain: log entries, in objects numbered from 1
//	base/<number>-<index>-<time>-<random>   a snapshot of the state after the chain object of that number
//	claim/<time>                            a cluster becomes the writer; the latest claim holds
//	claim/<time>-handover                   the demoted writer answers that claim: it has not served since
//	claim/<time>-<revision>-standby         a standby tells that writer that it follows
//	key/<seal key ID>-<opener>              a seal key, encrypted for one means of opening it
//
// Each chain object has the SHA-256 of the one before it. A span is a part of the chain with consecutive
// log entries. Its first object has no entries, and names a base. A span begins with each timeline, and
// after a gap or a lost object. Later objects may name a base too, which is uploaded afterwards and may
// never arrive. Before a cluster disables or moves its archive, it adds an object that says so.
//
// # Format
//
// Bases and chain objects have these forms in version 1:
//
//	0           8         9             17
//	| GROVEARC  | version | seal key ID | snapshot |
//
//	0           8         9             17                19
//	| GROVEARC  | version | seal key ID | length of claim | claim | body |
//
// A file in the folder claim has the second form without a body, and with the ID of the claim key.
//
// The snapshot is a seal.DiskKey stream, and the claim and the body are CBOR in seal.DiskKey messages. Their
// keys derive from the seal key or the claim key, the first 17 bytes and the object's name, so an object opens
// only in its own place. The key of a body also depends on the claim. Key files are read before any key is known:
//
//	0           8         9
//	| GROVEKEY  | version | CBOR body | SHA-256 of all bytes before it |
//
// # Decisions
//
//   - The seal key is the key of the archive, so whatever opens a snapshot opens the archive. After a
//     rotation, a key file leads from the new key to the old one, but none leads the other way. A promotion
//     is such a rotation, to the key of the successor. No file leads from the replaced cluster's key to that one,
//     because the store may have lost the rotation that has locked its holders out.
//   - A seal key opens an archive that has lost all its key files, so that its writer can store them again.
//   - There is one chain for all timelines and clusters. A successor occupies the next number, which makes
//     the end of the replaced primary's log definite.
//   - Each chain object repeats the claim of its writer, under a key that no rotation changes. Each cluster
//     replicates its own tenure, so the loss of objects makes no earlier writer the primary again. The claim
//     also has the end of the log, by which a node tells that its cluster has started from an earlier state.
//   - No object is ever changed, so there is no index to corrupt. The end of the chain takes two listings.
//   - Entries are not compressed. Sizes would otherwise tell whether a guessed name is in an object.
//
// # Fencing
//
// Every object, a promotion included, is created only if its number is free. The store thus fences
// old writers without a second consensus. A lock or a manifest would not do, because a paused
// writer could overwrite it.
//
// Each object has the tenure of its writer (claim.go). Any object therefore orders two sites, and
// the loss of a timeline marker causes no split brain.
package archive
