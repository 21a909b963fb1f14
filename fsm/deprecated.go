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
