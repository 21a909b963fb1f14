package fsm

// This file keeps the names of earlier releases, for the programs that use them.

// Identity is the former name of ClusterIdentity.
//
// Deprecated: Use ClusterIdentity. Machine.Identities has the entities and groups.
type Identity = ClusterIdentity

// Identity is the former name of ClusterIdentity.
//
// Deprecated: Use ClusterIdentity.
func (m *Machine) Identity() ClusterIdentity { return m.ClusterIdentity() }

// Holder is the former name of OwnTrees.
//
// Deprecated: Use OwnTrees.
type Holder = OwnTrees

// OwnScope is the former name of OwnTrees.
//
// Deprecated: Use OwnTrees.
type OwnScope = OwnTrees

// Scope is the former name of RevocationTargets.
//
// Deprecated: Use RevocationTargets. ScopeView reads the part of the state that a namespace administers.
type Scope = RevocationTargets

// These bounds hold below cluster version 10. MaxBatchContent, MaxTransactionBytes and MaxTransactionItems are the
// present ones, and docs/limits.md has that of a cubbyhole.
const (
	MaxBatchBytes       = 4096
	MaxTransactBytes    = 8 << 20
	MaxTransactItems    = 4096
	MaxCubbyholeEntries = 1024
)
