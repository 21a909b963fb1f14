package site

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// ReplayTimeout bounds a request that replays an archive.
const ReplayTimeout = 2 * time.Hour

// VerifyTimeout bounds a request that reads all objects that the end of an archive needs.
const VerifyTimeout = 15 * time.Minute

// RestorePoint names a moment in an archive. The zero RestorePoint is its end. At most one of Index, At
// and Before is set. The JSON names here are part of the wire format between nodes.
type RestorePoint struct {
	// Timeline alone names its end. 0 stands for the newest timeline that has the moment.
	Timeline uint32        `json:"timeline,omitempty"`
	Index    uint64        `json:"index,omitempty"`
	At       token.Instant `json:"at,omitempty"`
	Before   string        `json:"before,omitempty"` // ID of a request
}

// ArchiveRewind asks for the state at a moment of an archive, with the later changes that hold.
type ArchiveRewind struct {
	Access ArchiveAccess      `json:"access"`
	Point  RestorePoint       `json:"point"`
	Undo   []string           `json:"undo,omitempty"` // see RewindConfig
	Mode   restore.RewindMode `json:"mode,omitempty"`
	// RevertPlugins is that of RewindConfig.
	RevertPlugins []string `json:"revert_plugins,omitempty"`
	// AllowGaps accepts that the archive lacks entries after the moment.
	AllowGaps bool `json:"allow_gaps,omitempty"`
	// ListFrom is that of RewindConfig, for a dry run.
	ListFrom restore.ChangeName `json:"list_from,omitzero"`
}

// ArchiveRestore asks for a restore of the cluster to a moment.
type ArchiveRestore struct {
	ArchiveRewind
	Force  bool `json:"force,omitempty"` // allows the archive of another cluster
	DryRun bool `json:"dry_run,omitempty"`
	// RevertRules accepts that the restore undoes the LaterChanges.Rules.
	RevertRules bool `json:"revert_rules,omitempty"`
	// KeepUnlisted accepts that the LaterChanges.Unlisted hold.
	KeepUnlisted bool `json:"keep_unlisted,omitempty"`
	// HoldAgain accepts LaterChanges.HeldAgain and MayReturn.
	HoldAgain bool `json:"hold_again,omitempty"`
	// Rehearsal sets core.LastRestore.Rehearsal. It needs core.RehearsalVersion.
	Rehearsal bool `json:"rehearsal,omitempty"`
	// TakeOver clears core.LastRestore.Copy. It needs core.TakeoverVersion.
	TakeOver bool `json:"take_over,omitempty"`
}
