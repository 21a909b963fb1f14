package backup

import (
	"context"
	"io"

	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/fsm"
)

// The work that takes memory from the node's account. A drill yields, because less trusted tokens can start it.
var (
	// The state of the snapshot, and a copy of the present one.
	previewWork = memory.Work{Name: "a dry run of a restore", States: 2}
	// The state of the snapshot or the archive.
	drillWork          = memory.Work{Name: "a drill", States: 1, Yields: true}
	scheduledDrillWork = memory.Work{Name: "a scheduled drill", States: 1, Yields: true, EveryNode: true}
	// The state of the snapshot, and the one that Raft installs.
	restoreWork = memory.Work{Name: "a restore", States: 2, Urgent: true, EveryNode: true}
	// The history, its copy at the moment, and the history after a gap. A restore adds the installed state.
	recoveryWork      = memory.Work{Name: "a recovery", States: 3}
	previewMomentWork = memory.Work{Name: "a dry run of a restore", States: 3}
	restoreMomentWork = memory.Work{Name: "a restore", States: 4, Urgent: true, EveryNode: true}
	// The history, its copy, what the request has ended, and its return to the replica.
	undoWork = memory.Work{Name: "an undo", States: 4, Urgent: true}
)

// replayMemory is the archive.Meter of a reservation. It also serves the fsm.Rewind of the replay.
type replayMemory struct {
	*memory.Reservation
	rewinds bool
}

func (r replayMemory) Base(snapshot io.Reader) io.Reader { return r.Meter(snapshot) }

func (r replayMemory) Replayed(m *fsm.Machine) error {
	r.expectState(m)
	return r.Reserve(0)
}

func (r replayMemory) expectState(m *fsm.Machine) {
	var notes int64
	if r.rewinds {
		notes = m.RewindNotesMemory()
	}
	r.Expect(m.Memory().Used, notes)
}

// acquireForReplay takes the account for work that replays an archive.
func (svc *Service) acquireForReplay(ctx context.Context, w memory.Work) (context.Context, replayMemory, error) {
	ctx, reservation, err := svc.cfg.Memory.Acquire(ctx, w)
	r := replayMemory{Reservation: reservation, rewinds: w.States > 1}
	if err == nil {
		svc.cfg.Replica.View(r.expectState)
	}
	return ctx, r, err
}

// reserveInstallation returns an error unless every voter has room for m beside its present state.
func (svc *Service) reserveInstallation(r *memory.Reservation, m *fsm.Machine) error {
	var present fsm.MemoryStatus
	svc.cfg.Replica.View(func(now *fsm.Machine) { present = now.Memory() })
	size := m.Memory().Used
	r.Expect(size, 0)
	if err := r.BeginInstallation(size); err != nil {
		return err
	}
	// The automatic budget is a third of the room that the smallest voter has for states.
	if free := 3*present.Automatic - present.Used; present.Automatic != 0 && size > free {
		return memory.Refusal(restoreWork, present.Node, present.Used, size, max(0, free))
	}
	return nil
}
