package fsm

import (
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
	// those of them that are not alive in the present state, or whose entity was deleted
	Returned uint64 `json:"returned"`
	// live tokens of the present state that are missing in the snapshot
	Lost       uint64 `json:"lost"`
	StoreEpoch uint64 `json:"store_epoch"`
	// of the restored part of the state, see Frozen.Portable
	Hash string `json:"hash"`
	// log index from which on all nodes have the restored state
	Applied uint64 `json:"applied"`
	// Keys describes what decrypts the snapshot, and Unreadable reports that the cluster has none of
	// that. Both are zero if the leader runs a release that does not report them.
	Keys       SnapshotKeys `json:"keys,omitzero"`
	Unreadable bool         `json:"unreadable,omitempty"`
	// Effects is nil if the leader runs a release that does not report them.
	Effects *RestoreEffects `json:"effects,omitempty"`
	// Later is nil unless the restore is one to a moment; see Rewind.
	Later *LaterChanges `json:"later,omitempty"`
}

// LastRestore describes the last restore of a snapshot.
type LastRestore struct {
	// StoreEpoch counts the restores; 0 means none.
	StoreEpoch uint64 `cbor:"1,keyasint"`
	// Restored is the time of the last restore, Snapshot that of the restored snapshot.
	Restored token.Instant `cbor:"2,keyasint"`
	Snapshot token.Instant `cbor:"3,keyasint"`
	// Cluster is the ID of the cluster that the snapshot came from.
	Cluster string `cbor:"4,keyasint"`
	// Undo is empty after the restore of a snapshot. For a moment, it has the word "undo" and the names of
	// RewindConfig, with spaces between them. Since RecoveryVersion.
	Undo string `cbor:"5,keyasint,omitempty"`
}

// LastRestore returns the last restore, zero if there was none.
func (u *Maintenance) LastRestore() LastRestore { return u.lastRestore }

// Restored returns the time of the last restore, 0 if there was none, and whether the snapshot came
// from another cluster.
func (m *Machine) Restored() (at token.Instant, foreign bool) {
	l := &m.maintenance.lastRestore
	return l.Restored, l.Restored != 0 && l.Cluster != m.meta.cluster.ClusterID
}

// OriginMismatch returns the reason why the snapshot does not come from the cluster with the
// state now, "" if it does.
func OriginMismatch(snapshot, now *Machine) string {
	switch {
	case !snapshot.Initialized():
		return "it is of a cluster that was never initialized"
	case snapshot.meta.cluster.ClusterID != now.meta.cluster.ClusterID:
		return "it is of cluster " + snapshot.meta.cluster.ClusterID + ", this is cluster " + now.meta.cluster.ClusterID
	case snapshot.meta.cluster.Salt != now.meta.cluster.Salt:
		return "its token hashes were made with another salt: since it was taken, " +
			"a snapshot of another cluster was restored here"
	}
	return ""
}

// CountUnrevocableLeases returns how many leases of the present state could no longer be revoked if
// the snapshot replaced it: MergeClusterState would drop the keys that encrypt them.
func CountUnrevocableLeases(snapshot, now *Machine) (n int) {
	if OriginMismatch(snapshot, now) == "" || len(snapshot.keys.ring.Keys) == 0 ||
		snapshot.keys.ring.Includes(now.keys.ring) {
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
// the present state now. DescribeRestore completes the report.
//
// The snapshot provides the tokens, policies, roles, mounts and their storage, and the salt, without
// which no token would be found. For locks, signing keys and failed logins see keepsProtections,
// for entities identityArea.merge, for certificates Certificates.merge, and for encryption keys
// MountTable.keepStorage.
//
// The present state provides everything that identifies and operates the cluster:
//   - the identity, members, trusted authorities and autopilot configuration;
//   - the join tokens, because old ones would be valid again;
//   - the audit devices, because an old list would interrupt the audit log;
//   - the schedules of automatic snapshots, the memory budget and the cluster version;
//   - the sessions with their results, so that no proposal is applied twice.
//
// Index and time never go back, so expired tokens stay dead. The authorisation epoch increases, so
// all earlier decisions are stale. Leases issued since the snapshot are revoked, and batch tokens
// issued since are invalid. Storage entries with a later version, from the log of another cluster,
// get the present index as their version, so that the next write has a newer one.
func (m *Machine) MergeClusterState(now *Machine) RestoreReport { return m.merge(now, false) }

// MergeConfiguration is the part of MergeClusterState that decides about access. It is all that
// DescribeRestore needs, and it visits tokens only for locks of descendants. A preview uses it to
// keep the time short for which it reads now.
func (m *Machine) MergeConfiguration(now *Machine) RestoreReport { return m.merge(now, true) }

// restoreMerge holds the inputs and the report of the merge of all areas.
type restoreMerge struct {
	restored *Machine // already has the index, time and cluster version of the next state
	present  *Machine // is only read
	// preview is true in MergeConfiguration. Areas then skip the work that does not decide about access.
	preview     bool
	sameCluster bool // see OriginMismatch
	// These fields describe the snapshot before the merge.
	snapshotVersion        revokedpath.Version
	snapshotHasKeys        bool
	snapshotKeys           OpeningKeys
	snapshotClusterVersion uint32

	report RestoreReport
	kept   restoreChanges // the protections that differ from those of the snapshot
}

func (m *Machine) merge(now *Machine, preview bool) RestoreReport {
	mg := &restoreMerge{
		restored: m, present: now, preview: preview, sameCluster: OriginMismatch(m, now) == "",
		snapshotVersion: m.StateVersion(), snapshotHasKeys: len(m.keys.ring.Keys) > 0,
		snapshotKeys: m.OpeningKeys(), snapshotClusterVersion: m.meta.version,
		report: RestoreReport{Cluster: m.meta.cluster.ClusterID, Index: m.meta.index, At: m.meta.at},
	}
	for _, ref := range m.siteRoots() {
		m.tokens.forest.Revoke(ref)
	}
	m.meta.index, m.meta.at, m.meta.version = now.meta.index, max(m.meta.at, now.meta.at), now.meta.version
	m.meta.cluster.ClusterID, m.meta.cluster.ClusterName = now.meta.cluster.ClusterID, now.meta.cluster.ClusterName
	for _, a := range m.areas.all {
		a.merge(mg)
	}
	mg.report.Effects = &RestoreEffects{Changes: mg.kept}
	return mg.report
}

// keptProtectionsVersion is the cluster version from which a restore keeps the present locks,
// signing keys and failed logins. Before, the outcome must not depend on the release of the leader.
const keptProtectionsVersion = 4

// keepsProtections reports whether the measures against misuse are carried over from the present
// state. A restore is often part of the same incident as they are.
func (mg *restoreMerge) keepsProtections() bool {
	return mg.present.meta.supports(keptProtectionsVersion)
}
