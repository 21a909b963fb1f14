package request

import (
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
)

// UndoCounts holds the figures of the undos that a node has run.
type UndoCounts struct {
	Finished, Failed     atomic.Int64 // undos
	Returned, StayedAway atomic.Int64 // tokens and objects
}

// Count adds the result of an undo.
func (c *UndoCounts) Count(r *fsm.UndoReport, err error) {
	for _, g := range r.Returned {
		c.Returned.Add(int64(g.Count))
	}
	if err != nil {
		c.Failed.Add(1)
		return
	}
	c.Finished.Add(1)
	for _, g := range r.StaysAway {
		c.StayedAway.Add(int64(g.Count))
	}
}
