package fsm

import "github.com/tokengrove/grove/fsm/token"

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

// Limited is the former name of UseLimited.
//
// Deprecated: Use UseLimited.
func (ts *Tokens) Limited(h token.Hash) bool { return ts.UseLimited(h) }

// OutlivesKey reports whether the token stays alive if caller revokes its key; see RevokeKey.
//
// Deprecated: Use Machine.TokenOfRevokedKey and Rotation.OutlivesKey, which also know earlier keys.
func (t Rotations) OutlivesKey(key, caller token.Hash) bool {
	r := t.Of(key)
	return r.OutlivesKey(caller) && key != r.Key
}
