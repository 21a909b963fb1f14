package request

import (
	"context"

	"github.com/tokengrove/grove/fsm"
)

// History reads earlier states from an archive. Its errors are *fsm.Error.
type History interface {
	// ReadMoment rebuilds the state at a moment, and calls read with the finished Rewind. A node
	// holds only one rebuilt state at a time.
	ReadMoment(ctx context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error
	// RestoreMoment replaces the state of the cluster. After fsm.Invalid or fsm.Unavailable it is unchanged.
	RestoreMoment(ctx context.Context, ask fsm.ArchiveRestore) (fsm.RestoreReport, error)
	// Drill restores a moment beside the state of the cluster, and verifies it. A failed drill is no error.
	Drill(ctx context.Context, ask fsm.DrillRequest) (fsm.DrillRun, error)
}

// Undoer is a History that can undo single requests.
type Undoer interface {
	// Undo brings back what a request has ended. It can be repeated after any error.
	Undo(ctx context.Context, ask fsm.UndoRequest) (fsm.UndoReport, error)
}

// HasHistory reports whether the node can read archives. ReadMoment, RestoreMoment and Drill need that.
func (c Cluster) HasHistory() bool { return c.history != nil }

// ReadMoment calls read with the state at a moment. read must not keep past.
func (c Cluster) ReadMoment(ctx context.Context, ask fsm.ArchiveRewind, read func(past fsm.PastView) error) error {
	return c.history.ReadMoment(ctx, ask, func(rw *fsm.Rewind) error {
		past, err := rw.View()
		if err != nil {
			return err
		}
		return read(past)
	})
}

// RestoreMoment is History.RestoreMoment.
func (c Cluster) RestoreMoment(ctx context.Context, ask fsm.ArchiveRestore) (fsm.RestoreReport, error) {
	return c.history.RestoreMoment(ctx, ask)
}

// Drill is History.Drill.
func (c Cluster) Drill(ctx context.Context, ask fsm.DrillRequest) (fsm.DrillRun, error) {
	return c.history.Drill(ctx, ask)
}

// Undoer returns the History if it can undo single requests.
func (c Cluster) Undoer() (Undoer, bool) {
	undoer, ok := c.history.(Undoer)
	return undoer, ok
}
