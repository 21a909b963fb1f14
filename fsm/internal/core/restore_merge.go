package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// Way describes how an earlier state replaces the present one. The zero Way is the restore of a
// snapshot, or a point-in-time restore.
type Way struct {
	Preview    bool // only a preview: areas skip the work that does not affect access
	Revive     bool // the credentials of a snapshot work again, even if the present state knows that they have ended
	KeepsEnded bool // the present state shares a history with the snapshot, whose credentials stay ended; restore.Merge sets it
	Promotion  bool // a standby takes over the state of its primary
	Complete   bool // the state that the standby takes over has all log entries of the primary
	Unfenced   bool // the promotion has not stopped the primary
	// RealNow is the real time of a promotion that continues the primary's cluster time, and otherwise 0. Such
	// a promotion may set the standby's cluster time back. Since TimeEpochVersion.
	RealNow token.Instant
}

// RestoreMerge holds the inputs and the report of a merge. In a merge, each Area of the restored state
// takes from the present state what must survive the restore; see Merger.
type RestoreMerge struct {
	Way
	Restored     *Machine // already has the index, time and cluster version of the next state
	Present      *Machine // read-only; in a promotion, it is empty for the areas of the side Data
	PresentEpoch uint64
	SameCluster  bool // the snapshot comes from this cluster; always false in a promotion
	Inherits     bool // see the function Inherits
	// These fields describe the snapshot before the merge.
	Snapshot        Metadata
	SnapshotVersion revokedpath.Version
	SnapshotHasKeys bool

	Kept RestoreChanges // the protections that differ from those of the snapshot

	wanted []namespace.ID // see KeepNamespaceOf
}

// SetBack returns by how much the merge sets cluster time back.
func (mg *RestoreMerge) SetBack() time.Duration {
	return max(0, mg.Present.Meta.At.Sub(mg.Restored.Meta.At))
}

// Moved converts an instant of the present state to the cluster time of the merged state, by
// subtracting SetBack. The zero instant stays zero.
func (mg *RestoreMerge) Moved(i token.Instant) token.Instant {
	if i == 0 {
		return 0
	}
	return i.Add(-mg.SetBack())
}

// keptProtectionsVersion is the cluster version from which a restore keeps the present locks,
// signing keys and failed logins. Below that version, leaders of older releases may still run, and
// a restore must have the same outcome under every leader.
const keptProtectionsVersion = 4

// KeepsProtections reports whether the merge keeps the present locks, signing keys and failed logins.
// Operators often restore during an attack, and the restore must not undo the defenses against it.
func (mg *RestoreMerge) KeepsProtections() bool {
	return mg.Restored.Meta.Supports(keptProtectionsVersion)
}
