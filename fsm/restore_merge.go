package fsm

import (
	"maps"
	"reflect"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// RestoreReport describes the effect of restoring a snapshot.
type RestoreReport struct {
	Cluster string        `json:"cluster_id"` // ID of the cluster that the snapshot came from
	Index   uint64        `json:"index"`      // of the snapshot
	At      token.Instant `json:"at"`         // of the snapshot
	Tokens  uint64        `json:"tokens"`     // live tokens of the snapshot
	// those of them that are not alive in the present state
	Returned uint64 `json:"returned"`
	// live tokens of the present state that are missing in the snapshot
	Lost       uint64 `json:"lost"`
	StoreEpoch uint64 `json:"store_epoch"`
	// of the restored part of the state, see Frozen.Portable
	Hash string `json:"hash"`
	// log index from which on all nodes have the restored state
	Applied uint64 `json:"applied"`
}

// OriginMismatch returns the reason why the snapshot does not come from the cluster with the
// state now, "" if it does.
func OriginMismatch(snapshot, now *Machine) string {
	switch {
	case !snapshot.Initialized():
		return "it is of a cluster that was never initialized"
	case snapshot.meta.identity.ClusterID != now.meta.identity.ClusterID:
		return "it is of cluster " + snapshot.meta.identity.ClusterID + ", this is cluster " + now.meta.identity.ClusterID
	case snapshot.meta.identity.Salt != now.meta.identity.Salt:
		return "its token hashes were made with another salt: since it was taken, a snapshot of another cluster was restored here"
	}
	return ""
}

// CountUnrevocableLeases returns how many leases of the present state could no longer be revoked if
// the snapshot replaced it: MergeClusterState would drop the keys that encrypt them.
func CountUnrevocableLeases(snapshot, now *Machine) (n int) {
	last := now.keys.ring.Last() // keys are never removed: a ring with the last key has all of them
	if k, _ := snapshot.keys.ring.Key(last.Term); OriginMismatch(snapshot, now) == "" || len(snapshot.keys.ring.Keys) == 0 || reflect.DeepEqual(k, last) {
		return 0
	}
	now.leases.table.Walk("", "", func(l *lease.Lease) bool {
		if _, known := snapshot.leases.table.Row(l.ID); !known {
			n++
		}
		return true
	})
	return n
}

// MergeClusterState turns m, a restored snapshot, into the next state of the cluster. It only reads
// the present state now.
//
// The snapshot provides the tokens, policies, roles, mounts and their storage, and the salt,
// without which no token would be found.
//
// The present state provides everything that identifies and operates the cluster:
//   - the identity, members, trusted authorities and autopilot configuration;
//   - the join tokens, because old ones would be valid again;
//   - the audit devices, because an old list would interrupt the audit log;
//   - the schedules of automatic snapshots, and the cluster version;
//   - the sessions with their results, so that no proposal is applied twice.
//
// Index and time never go back, so expired tokens stay dead. The authorisation epoch increases, so
// all earlier decisions are stale. Leases issued since the snapshot are revoked, and batch tokens
// issued since are invalid. Storage entries with a later version, from the log of another cluster,
// get the present index as their version, so that the next write has a newer one.
func (m *Machine) MergeClusterState(now *Machine) RestoreReport {
	c := RestoreReport{Cluster: m.meta.identity.ClusterID, Index: m.meta.index, At: m.meta.at}
	from := m.keys.mergeKeyring(&now.keys, OriginMismatch(m, now) == "", m.StateVersion())
	m.meta.index, m.meta.at, m.meta.version = now.meta.index, max(m.meta.at, now.meta.at), now.meta.version
	m.rules.epoch = max(m.rules.epoch, now.rules.epoch) + 1
	m.rules.changes = changes{last: map[string]uint64{}, floor: m.rules.epoch}
	m.meta.identity.ClusterID, m.meta.identity.ClusterName = now.meta.identity.ClusterID, now.meta.identity.ClusterName
	m.dedup.sessions, m.membership, m.audit = maps.Clone(now.dedup.sessions), now.membership.clone(&m.meta), now.audit.afterRestore()
	c.StoreEpoch = max(m.maintenance.lastRestore.StoreEpoch, now.maintenance.lastRestore.StoreEpoch) + 1
	m.maintenance = Maintenance{schedules: maps.Clone(now.maintenance.schedules)}
	m.maintenance.lastRestore = LastRestore{StoreEpoch: c.StoreEpoch, Restored: m.meta.at, Snapshot: c.At, Cluster: c.Cluster}
	m.keys.revokedPaths.AddLostRange(revokedpath.LostRange{From: from, To: m.StateVersion(), At: m.meta.at})
	m.mounts.capVersions(m.meta.index)
	m.cubbyholes.held = m.cubbyholes.held.CapVersions(m.meta.index)
	c.Tokens, c.Returned = m.tokens.countMissingFrom(&now.tokens, m.meta.at)
	_, c.Lost = now.tokens.countMissingFrom(&m.tokens, m.meta.at)
	m.leases.revokeIssuedSince(&now.leases)
	return c
}

// countMissingFrom counts the tokens that are alive at the given time, and those of them that
// are not alive in other.
func (ts *Tokens) countMissingFrom(other *Tokens, at token.Instant) (all, missing uint64) {
	ts.forest.WalkAlive(at, func(ref forest.Ref) bool {
		all++
		if there := other.forest.Find(ts.forest.Token(ref).Hash()); there == 0 || !other.forest.Alive(there, at) {
			missing++
		}
		return true
	})
	return all, missing
}

// Portable returns the part of the state that MergeClusterState takes from a snapshot. Its hash is
// the same before and after a restore, also in another cluster. Its index is 0, so its storage
// entries have no versions.
func (f *Frozen) Portable() *Frozen {
	p := *f
	p.header = HeaderRow{Salt: f.header.Salt, Forest: f.header.Forest}
	p.sessions, p.membership, p.rules.changes, p.maintenance, p.audit, p.keys = nil, memberRows{}, nil, maintenanceRows{}, auditState{table: &audit.Table{}}, newKeyState()
	return &p
}
