package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// Way describes how an earlier state replaces the present one. The zero Way restores a snapshot or a moment.
type Way struct {
	Preview   bool // areas skip the work that does not decide about access
	Promotion bool // a standby takes over the state of its primary
	Complete  bool // that state has all entries of the primary
	// RealNow is the real time of a promotion that continues the primary's cluster time, and otherwise 0. Such
	// a promotion may set the standby's cluster time back. Since TimeEpochVersion.
	RealNow token.Instant
}

// RestoreMerge holds the inputs and the report of the merge of all areas.
type RestoreMerge struct {
	Way
	Restored     *Machine // already has the index, time and cluster version of the next state
	Present      *Machine // is only read; see Data
	PresentEpoch uint64
	SameCluster  bool // see OriginMismatch; never in a promotion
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

// Moved returns an instant of the site in the time of the merged state. 0 stays 0.
func (mg *RestoreMerge) Moved(i token.Instant) token.Instant {
	if i == 0 {
		return 0
	}
	return i.Add(-mg.SetBack())
}

// keptProtectionsVersion is the cluster version from which a restore keeps the present locks,
// signing keys and failed logins. Before, the outcome must not depend on the release of the leader.
const keptProtectionsVersion = 4

// KeepsProtections reports whether the measures against misuse are carried over from the present
// state. A restore is often part of the same incident as they are.
func (mg *RestoreMerge) KeepsProtections() bool {
	return mg.Restored.Meta.Supports(keptProtectionsVersion)
}
