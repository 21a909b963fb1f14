package fsm

import "github.com/tokengrove/grove/fsm/internal/restore"

// The types of an undo.
type (
	UndoReport = restore.UndoReport
	UndoGroup  = restore.UndoGroup
)
