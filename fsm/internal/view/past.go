package view

import (
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// Past reads the state at a moment of the archive, with the later changes that still hold.
type Past struct {
	Cluster
	rewind *restore.Rewind
}

// OfRewind returns the view of a Rewind that has seen the whole history.
func OfRewind(rw *restore.Rewind) (Past, error) {
	m, err := rw.Result()
	return Past{Of(m), rw}, err
}

// Moment returns the index and the time of the moment.
func (v Past) Moment() (index uint64, at token.Instant) { return v.rewind.Moment() }

// HasGaps reports whether the history lacks entries after the moment.
func (v Past) HasGaps() bool { return v.rewind.HasGaps() }

// PlanMount plans the recovery of a mount of this state.
func (v Past) PlanMount(mt mount.Mount) *recovery.MountPlan { return recovery.PlanMount(v.rewind, mt) }
