// Package fsm is Grove's deterministic state machine. A Machine holds the tokens, everything that
// decides their permissions (policies, roles, mounts, sessions), and the leases of tokens.
//
// Contract: the state machine is a value. It uses no I/O, clock, randomness, goroutine, channel,
// mutex, context or logger. The owner of a Machine holds a lock around it: one writer (Apply) or
// many readers. Equal logs give equal states: every replica yields byte-equal snapshot rows,
// whether it replayed the log or restored a snapshot (P8).
//
// Machine.Check verifies these invariants. P1 to P8 are the guarantees in docs/concepts.md.
//   - A command is one step: check that the caller is alive, charge one use of a use-limited caller,
//     check that the authorisation epoch is current, then apply the effect (P1, P2).
//   - When a token dies, all its descendants die at the same log index, reclaimed or not (P3, P4).
//   - A proposal, named by its session and sequence number, is applied at most once. Sending it
//     again returns the same result (P5).
//   - A client's request with an idempotency key is applied at most once in 24 hours. Its answer is
//     stored in the same step (P5).
//   - The leases of a token die with it, and stay in the state until they are revoked outside of
//     Grove (P3, P7).
//   - The indexes by hash, accessor, parent, path and deadline agree with the tokens (P7).
//
// # Packages
//
// This package has the list of features, and the names that other packages use. Package
// internal/core is the token store, internal/restore takes a state back in time, and each folder of
// internal/feature is one feature. Package internal/view has the read-only views that request
// handlers get.
//
// Many names here are aliases of internal types. Methods and fields of these types that take or
// hold other internal types are meant only for the internal packages, and any release may change
// them. CONTRIBUTING.md explains how to add a feature.
//
// # Decisions
//
// The core contains the state that every request reads, so lookups need no hooks. The commands that
// change this state can still belong to a feature: the locks of holders are in the core, and their
// commands are in internal/feature/holder. Machine wraps the core, because embedding would export
// the core's mutators.
package fsm
