package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/undo"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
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

// UndoAwayUnknown is the UndoGroup.Reason of the things about which the log tells too little.
const UndoAwayUnknown = restore.AwayUnknown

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

// The types of the mounts that an undo brings back without an archive.
type (
	Retention       = core.Retention
	RetentionRule   = core.RetentionRule
	Retained        = recovery.FrozenRetained
	RetainedRequest = recovery.RetainedRequest
	RetainedReturn  = recovery.RetainedReturn
	ReturnRetained  = undo.ReturnRetained
	EraseRetained   = recovery.EraseRetained
)

// A disabled mount with protected keys is retained for RetentionTime, from the cluster version RetentionVersion on.
const (
	RetentionVersion = core.RetentionVersion
	RetentionTime    = core.RetentionTime
)

// NewRetention returns the Retention of a request in a cluster whose engines have the layouts l.
func NewRetention(request string, l storage.Layouts) *Retention { return core.NewRetention(request, l) }

// NextRetentionDeadline returns the time at which the next retained mount is erased, 0 if there is none.
func (m *Machine) NextRetentionDeadline() token.Instant {
	return recovery.RetainedOf(m.core).NextDeadline()
}
