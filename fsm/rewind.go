package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/feature/site"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// Rewind builds the state for a restore to a moment, while a machine applies the later log.
type Rewind struct{ core *restore.Rewind }

// NewRewind returns a Rewind that observes the entries that m applies from now on. m is called the
// history.
func NewRewind(m *Machine, cfg RewindConfig) (*Rewind, error) {
	rw, err := restore.NewRewind(m.core, cfg)
	return &Rewind{rw}, err
}

// RewindNotesMemory returns the most memory that a Rewind of m needs for its notes about tokens, in
// addition to its copies of the state.
func (m *Machine) RewindNotesMemory() int64 {
	return int64(m.core.Tokens.Forest.Len()) * restore.NoteBytes
}

// Continue replaces the history with m, a later state that the log does not lead to: the state
// after a restore, or after lost entries. gap reports that entries were lost. ok is false if m has
// the tokens of another cluster, and the history then ends before m.
func (rw *Rewind) Continue(m *Machine) (gap, ok bool) {
	return rw.core.Continue(m.core, site.Of(rw.core.History).Archive().Role == RoleDemoting)
}

// Past returns the state at the moment, with the later changes that the Rewind has kept so far.
func (rw *Rewind) Past() (*Machine, error) { return wrapMachine(rw.core.Result()) }

// Merge returns the state that results from restoring the history to the moment. present is the
// history at its end. Afterwards neither the Rewind nor the machine that it observed may be used.
func (rw *Rewind) Merge() (m *Machine, report RestoreReport, present *Frozen, err error) {
	merged, report, frozen, err := rw.core.Merge()
	if err != nil {
		return nil, report, nil, err
	}
	return machineOf(merged), report, frozenOf(frozen), nil
}

// HasGaps reports whether the history lacks entries after the moment.
func (rw *Rewind) HasGaps() bool { return rw.core.HasGaps() }

// NoteGap records lost entries that Continue cannot see. atEnd reports that no later state follows
// them.
func (rw *Rewind) NoteGap(atEnd bool) { rw.core.NoteGap(atEnd) }

// Moment returns the index and the time of the moment.
func (rw *Rewind) Moment() (index uint64, at token.Instant) { return rw.core.Moment() }

// PlanMount plans the recovery of a mount of Rewind.Past.
func (rw *Rewind) PlanMount(mt mount.Mount) *MountPlan { return recovery.PlanMount(rw.core, mt) }

// MountRecovery returns the command that brings back a small mount of Rewind.Past.
//
// Deprecated: use PlanMount, which takes a mount of any size.
func (rw *Rewind) MountRecovery(mt mount.Mount) (*RecoverMount, bool) {
	return recovery.MountRecovery(rw.core, mt)
}
