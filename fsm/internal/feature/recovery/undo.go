package recovery

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// PlanUndo returns the objects that the request of a rewind has ended.
func PlanUndo(*restore.Rewind) []restore.Thing { return nil }

// EndedNames returns the names of the objects that c ends, or would end if they existed.
func EndedNames(*core.Machine, core.Command) []string { return nil }
