// Package kvapi serves the mounts of type kv, versions 1 and 2, and the routes below sys/grove/kv/.
//
// Contract: a value reaches a command only in encrypted form, and returns as the JSON that was
// stored, with every digit of its numbers. A read uses one immutable kv.Table. A write is one
// command, which decides about check-and-set and assigns the version.
//
// A folder request, and a recursive or detailed list, stands for many single requests. It needs their
// rights and counts against their limits (singleRequests), and it does that work in paced turns.
//
// # Encryption
//
// The node that receives a write encrypts the value, but only Apply knows its version, and a move
// changes its name later. So the ciphertext does not name its place. A short binding does:
//
//	key     = 16 random bytes, new for each value
//	sealed  = Seal(key ‖ JSON), with the current data key of the cluster and the context "kv"
//	binding = HMAC-SHA256(key, mount UUID ‖ 0 ‖ name ‖ 0 ‖ version as u64), cut to 16 bytes
//
// A read opens sealed, computes the binding of the place at which it found the value, and compares.
// Only a holder of the data key learns key, so nobody else can make a value appear in another mount,
// under another name or as another version. Custom metadata are sealed in the same way, as version 0.
//
// A write carries the bindings of the next few versions, and Apply keeps one of them. If more writes
// have overtaken it, the command is stale, and the next attempt carries eight times as many. The
// log therefore shows that a value could have become a neighbouring version, which is true. A move
// or copy opens each value and sends its new binding; the ciphertext stays as it is.
//
// Names, settings, times, sizes and the writer of each version are not encrypted.
//
// # Decisions
//
// KV does not use the transactions of package engine: they retry on each conflict, and their storage
// takes several heap objects for each entry. A patch must be merged outside Apply, which has no key.
// Patches of one secret therefore take turns on each node, and repeat if another node was faster.
//
// The binding is a separate MAC, because Apply assigns versions without a key. Naming the place in
// the associated data of the ciphertext would force retries, and would send moved values through
// the log.
//
// One of the waiting reads compares all watched secrets, and then pauses ten times as long as that
// took (watch_list.go). Otherwise the number of waiting reads would set the cost of every write.
package kvapi
