package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

// RehearsalVersion is the cluster version from which a restore may begin a rehearsal.
const RehearsalVersion = 10

// TakeoverVersion is the cluster version from which the state of another cluster is only a copy until a takeover.
const TakeoverVersion = 11

// WideBoundsVersion is the cluster version from which Apply checks the present bounds; see Bound.
const WideBoundsVersion = 10

// TimeEpochVersion is the cluster version from which a promotion continues the cluster time of the primary.
const TimeEpochVersion = 10

// LastRestore describes the last restore of a snapshot.
type LastRestore struct {
	// StoreEpoch counts the restores; 0 means none.
	StoreEpoch uint64 `cbor:"1,keyasint"`
	// Restored is the time of the last restore, Snapshot that of the restored snapshot.
	Restored token.Instant `cbor:"2,keyasint"`
	Snapshot token.Instant `cbor:"3,keyasint"`
	// Cluster is the ID of the cluster that the snapshot came from.
	Cluster string `cbor:"4,keyasint"`
	// Undo is empty after the restore of a snapshot. After a restore to a moment, it has the word
	// "undo" and the names in RewindConfig.Undo, with spaces between them. Since RecoveryVersion.
	Undo string `cbor:"5,keyasint,omitempty"`
	// Rehearsal reports that another cluster may still use the resources in other systems that the
	// restored state names. This cluster therefore ends and rotates none of them. Since
	// RehearsalVersion.
	Rehearsal bool `cbor:"6,keyasint,omitempty"`
	// TimeEpoch counts the promotions that have replaced the cluster time of this site. Within one epoch, cluster
	// time never goes back. Since TimeEpochVersion.
	TimeEpoch uint64 `cbor:"7,keyasint,omitempty"`
	// Copy reports that the state comes from another cluster that may still run. This cluster then acts on
	// the restored resources in other systems only on request, or when the other one cannot use them any more.
	// Since TakeoverVersion.
	Copy bool `cbor:"20,keyasint,omitempty"`
	// UntilFenced marks a Copy that a promotion has made of a primary which was no copy itself. The fencing of
	// that primary ends it.
	UntilFenced bool `cbor:"21,keyasint,omitempty"`
	// Inherited is the time of the restore that has made this state a Copy. A restore of the copy's own
	// backup keeps it.
	Inherited token.Instant `cbor:"22,keyasint,omitempty"`
}

// AwaitsTakeover reports whether the cluster is a copy or a rehearsal.
func (l *LastRestore) AwaitsTakeover() bool { return l.Copy || l.Rehearsal }

// TakeOver ends a copy and a rehearsal.
func (l *LastRestore) TakeOver() { l.Copy, l.UntilFenced, l.Rehearsal = false, false, false }

// Inherits reports whether another cluster may still act on the state m, which is about to replace the state now.
func Inherits(m, now *Machine, way Way) bool {
	switch {
	case !now.Meta.Supports(TakeoverVersion):
		return false
	case way.Promotion:
		return way.Unfenced
	}
	snapshotIsCopy, presentIsCopy := m.Restores.Last.Copy, now.Restores.Last.Copy
	// Such a snapshot precedes the restore that has made the copy, so its leases are not marked as inherited.
	lacksMarks := presentIsCopy && !snapshotIsCopy
	// If the salt has changed, a takeover since the snapshot was that of another original.
	neverTookOver := snapshotIsCopy && m.Meta.Cluster.Salt != now.Meta.Cluster.Salt
	return m.Meta.Cluster.ClusterID != now.Meta.Cluster.ClusterID || lacksMarks || neverTookOver
}

// Restored returns the time of the last restore, 0 if there was none, and whether the snapshot came
// from another cluster.
func (m *Machine) Restored() (at token.Instant, foreign bool) {
	l := &m.Restores.Last
	return l.Restored, l.Restored != 0 && l.Cluster != m.Meta.Cluster.ClusterID
}

// LastRestore returns the last restore, zero if there was none.
func (f *Frozen) LastRestore() LastRestore { return FrozenOf[restoreRecord](f).Last }

// RowLastRestore is the kind of the snapshot row of the last restore.
const RowLastRestore RowKind = 70

// restoreRecord is the area of the last restore. A copy is immutable.
type restoreRecord struct{ Last LastRestore }

func (*restoreRecord) BelongsTo() Side { return Site }

func (r *restoreRecord) Merge(mg *RestoreMerge) {
	// Going back is no takeover, and the standby of a copy continues it.
	before := mg.Present.Restores.Last
	if mg.Promotion {
		before = r.Last
	}
	inherited := r.Last.Inherited
	if mg.Inherits {
		inherited = mg.Restored.Meta.At
	}
	r.Last = LastRestore{
		Inherited:   inherited,
		Copy:        mg.Inherits || before.Copy,
		UntilFenced: mg.Inherits && mg.Promotion && !before.AwaitsTakeover(),
		StoreEpoch:  max(r.Last.StoreEpoch, mg.Present.Restores.Last.StoreEpoch) + 1,
		Restored:    mg.Restored.Meta.At, Snapshot: mg.Snapshot.At, Cluster: mg.Snapshot.Cluster.ClusterID,
		Rehearsal: mg.Promotion && r.Last.Rehearsal, // the standby of a rehearsal continues it
		TimeEpoch: mg.Present.Restores.Last.TimeEpoch,
	}
	if mg.RealNow != 0 {
		r.Last.TimeEpoch++
	}
}

func (r *restoreRecord) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowLastRestore, "lineage", r.restore)}
}

// restore sets the last restore from its only row.
func (r *restoreRecord) restore(l LastRestore) error {
	if r.Last.StoreEpoch != 0 || l.StoreEpoch == 0 {
		return fmt.Errorf("a last restore of store epoch %d after one of %d", l.StoreEpoch, r.Last.StoreEpoch)
	}
	r.Last = l
	return nil
}

func (*restoreRecord) Check(*Machine) error         { return nil }
func (*restoreRecord) Memory() []MemoryCount        { return nil }
func (r *restoreRecord) Freeze(*Machine) FrozenArea { return *r }
func (restoreRecord) Portable() FrozenArea          { return nil }

func (r restoreRecord) Rows() []RowSet {
	return []RowSet{RowIf(r.Last.StoreEpoch != 0, RowLastRestore, r.Last)}
}
