// Package view has the read-only views of the state machine. Request handlers get these instead of the
// machine, so that they can change the state only through the log.
//
//	Scope          what one namespace has: tokens, policies, mounts, identities, leases.
//	Cluster        what operates the cluster: members, keys, quotas, incidents, and the root scope
//	FrozenScope    a scope in an immutable copy of the state, for long reads
//	FrozenCluster  the cluster in such a copy
//	Past           the cluster at a moment of the archive
//
// Contract: no method changes the state, and none returns anything whose methods could. test/arch checks
// both. A view costs no allocation. Scope and Cluster, and the readers of areas that they return, are valid
// only while the caller holds the machine's read lock.
//
// A scope finds nothing above or beside its namespace; see wall. Its results are copies, except for those in
// test/arch/shared_results_test.go, which must not be modified. The same holds for what only Cluster returns.
//
// A handler that needs a new query gets a method here. Package fsm has the aliases of these types.
//
// # Decisions
//
// The views are structs around one pointer. With interfaces, every argument would escape to the
// heap, and a type assertion would return the area. A wrapper of the Store for each scope would
// hide the Store's optional methods.
package view
