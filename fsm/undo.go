package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// The types of an undo.
type (
	Undo        = undo.Undo
	UndoRequest = undo.Request
	UndoCluster = undo.Cluster
	BrokenLog   = undo.BrokenLog
	UndoReport  = restore.UndoReport
	UndoGroup   = restore.UndoGroup

	BeginUndo      = undo.BeginUndo
	FinishUndo     = undo.FinishUndo
	ReturnChildren = undo.ReturnChildren
	ReturnTokens   = undo.ReturnTokens
	RecordMiss     = recovery.RecordMiss
)

// IdentityUndoVersion is the cluster version from which an undo returns entities and groups.
const IdentityUndoVersion = core.IdentityUndoVersion

// UndoChildToken is the UndoGroup.Kind of the descendants of a token that was revoked alone.
const UndoChildToken = restore.ChildToken

// The targets of a RecordMiss.
const (
	MissedPath        = recovery.MissedPath
	MissedSecrets     = recovery.MissedSecrets
	MissedKeys        = recovery.MissedKeys
	MissedPreviousKey = recovery.MissedPreviousKey
	MissedIdentity    = recovery.MissedIdentity
)

// NewUndo returns an Undo that observes history. history is a private machine that has not yet
// applied the first entry of the request to undo. undone is the result of UndoneRequests for the
// present state.
func NewUndo(history *Machine, ask UndoRequest, undone []string) (*Undo, error) {
	return undo.New(history.core, ask, undone)
}

// UndoneRequests returns the IDs of the last undone requests. They must not be modified.
func (m *Machine) UndoneRequests() []string { return *undo.Undone(m.core) }
