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

// Holder is the former name of OwnScope.
//
// Deprecated: Use OwnScope.
type Holder = OwnScope

// These bounds hold below cluster version 10. MaxBatchContent, MaxTransactionBytes and MaxTransactionItems are the
// present ones, and docs/limits.md has that of a cubbyhole.
const (
	MaxBatchBytes       = 4096
	MaxTransactBytes    = 8 << 20
	MaxTransactItems    = 4096
	MaxCubbyholeEntries = 1024
)
