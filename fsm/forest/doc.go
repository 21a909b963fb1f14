// Package forest stores all tokens of a cluster: their trees, the indexes by hash, accessor and
// source path, the deadlines, and the dead tokens that are still to be reclaimed.
//
// # Contract
//
// A Forest is a value without clock, lock or goroutine, for one writer or many readers. Everything
// that is visible (results, rows, the order of expiry and of reclaiming) depends only on the
// operations and never on positions in memory. So a replica that restored a snapshot and one that
// replayed the log stay equal.
//
// # Death
//
// A token is dead when it or its source path was revoked, when its deadline has passed, or when its
// parent is dead. Revoking a tree of any size marks one node or one path and adds it to the reclaim
// queue. That takes O(1), and is visible at once.
//
// Two kinds of revocation can need too many marks for one step: a prefix that covers many paths
// (PrefixRevocation), and the tokens of a Selection (SetRevocations). The forest records them so
// that their tokens are dead at once, and sets the marks in later steps.
//
// Reclaim unlinks the dead trees in bounded steps, which readers cannot observe. For auditing,
// PreviewReclaim returns the tokens that the next steps will remove.
//
// While no token, path or prefix waits to be reclaimed and no deadline has passed, the forest has
// no dead token, and Alive reads one node. Otherwise it walks up to the root.
//
// # Search
//
// Filters need no index. A LiveView scans the nodes once, 64 at a time, and evaluates a condition
// on shared properties or a source path only for the first token that has them. For tokens that
// share nothing, a Bloom filter of 32 bits rejects most properties without reading their texts. A
// Preselection scans a frozen copy. It later finds the tokens that have changed by comparing only
// the pages that the forest no longer shares with the copy. Long lists of policies and metadata
// have a sparse index, so a condition does not read all their entries.
//
// # Locks
//
// A request never searches the ancestors of a token for a lock. A Lock of descendants has the set of
// the tokens that it covers, and its owner updates that set when a token enters a tree or changes.
// For the locks of holders, the forest keeps hints, which Insert and Attach pass on to new
// descendants. Snapshots contain neither, so both must agree with what a restore derives.
//
// # Origins
//
// An origin is the chain of credentials that led to a token. A child normally derives its origin
// from at most 32 ancestors, and an orphan refers to a shared origin with 4 bytes
// (origin_table.go). Storing the origin with the metadata would copy it for each API key whose
// metadata differs.
//
// # Memory
//
// A token has 144 bytes and no pointers; links are 32-bit Refs. Its node holds the 32 bytes that a
// scan needs, and its detail the rest. Both are in pages of 128, which Freeze shares and the writer
// copies before its first write. Properties that tokens have in common (policies, metadata, limits)
// are stored once for each distinct set. The indexes by hash and accessor have 5 bytes a slot. The
// tables and indexes grow in small pieces, because one insertion into a plain slice could copy the
// entries of all tokens.
//
// # Invariants
//
// Check verifies all of them:
//   - Hash and accessor lead to their token and to no other (P7).
//   - The children of a node are one list, newest first, and are younger than the node.
//   - The tokens of a source path are one list, newest first. A path without tokens does not exist.
//     Each live path is in the ordered index once.
//   - A token is in the deadline heap if and only if it is active and has a deadline.
//   - A token or path is in the reclaim queue if and only if it is marked as revoked.
//   - Request IDs belong to entries of the reclaim queue.
//   - An active token with an entity that its parent lacks is in the list of that entity.
//   - A dead token gets no children.
//   - Properties, origins and paths exist as long as something refers to them.
package forest
