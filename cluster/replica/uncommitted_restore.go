package replica

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
)

// restoreState hides a restored snapshot from reads until it is committed.
//
// Raft applies only committed entries, but it restores an operator's snapshot before that is
// committed, first on the leader and then on each follower. The snapshot can vanish with its
// leader. So the replica keeps showing the previous state and applied index until an entry at or
// after the end of the snapshot is committed. A read that got its index before the restore sees the
// previous state. A later read waits.
type restoreState struct {
	// blocked is true while an operator's restore that began on this node is uncommitted.
	blocked atomic.Bool
	// base is the end of the snapshot from which the machine was restored, or nil.
	base atomic.Pointer[raftlog.Position]
	// pendingEnd is the index of base until that is known to be committed, and then 0.
	pendingEnd atomic.Uint64
	// time is the time of the machine when it was restored, or nil.
	time atomic.Pointer[clustertime.Log]
	// pinned, if set, is the machine that reads see. Replica.mu guards it.
	pinned *fsm.Machine
	// replaced is true if the machine was replaced since PinView. Replica.mu guards it.
	replaced    bool
	uncommitted *snapshotstore.Uncommitted
	onRestore   func(raftlog.Position) error
}

// SetRestoreHooks connects the replica to the stores before Raft starts. onRestore is called with
// the end of each snapshot that Raft restores, and can refuse the snapshot.
func (r *Replica) SetRestoreHooks(onRestore func(raftlog.Position) error, u *snapshotstore.Uncommitted) {
	r.restore.onRestore, r.restore.uncommitted = onRestore, u
}

// Base returns the last entry of the snapshot from which the state was restored, or nil.
func (r *Replica) Base() *raftlog.Position { return r.restore.base.Load() }

// MarkUncommitted records on disk that a snapshot ending at index may never be committed. It also
// records that the state is about to be a copy that no hash has confirmed; see copyMark.
func (r *Replica) MarkUncommitted(index uint64) error {
	if err := r.restore.uncommitted.Add(index); err != nil {
		return err
	}
	if err := r.hasher.copied.set(index); err != nil {
		r.cfg.Logger.Warn("failed to record that the state is a copy: a restart would forget it", "error", err)
	}
	return nil
}

// PinView keeps the current state visible and blocks new read indexes, in preparation for a
// restore.
func (r *Replica) PinView() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restore.pinned = r.machine
	r.restore.replaced = false
	r.restore.blocked.Store(true)
}

// UnpinView undoes PinView if nothing was restored.
func (r *Replica) UnpinView() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restore.pinned = nil
	r.restore.blocked.Store(false)
}

// ReadsBlocked reports whether the leader must refuse read indexes.
func (r *Replica) ReadsBlocked() bool { return r.restore.blocked.Load() }

// replaceMachine installs a restored machine and reports whether its snapshot is known to be
// committed.
func (r *Replica) replaceMachine(m *fsm.Machine, end raftlog.Position) (committed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	committed = !r.restore.uncommitted.Has(end.Index)
	r.events.term = end.Term
	if committed {
		r.events.reset(max(end.Index, m.Index()))
	} else {
		r.restore.pendingEnd.Store(end.Index)
		// A starting node has no previous state to show.
		if r.restore.pinned == nil && r.machine.Index() > 0 {
			r.restore.pinned = r.machine
		}
	}
	r.machine = m
	r.restore.replaced = true
	r.restore.base.Store(&end)
	r.restore.time.Store(new(timeOf(m)))
	if committed {
		r.publishTime()
	}
	return committed
}

// RestoredTime returns the time of the last restored state, or nil. Config.OnTime receives that
// time only when the restore is committed. A leader needs it earlier, to stamp the entries that
// follow the restored state.
func (r *Replica) RestoredTime() *clustertime.Log { return r.restore.time.Load() }

// WasReplaced reports whether the machine was replaced since PinView.
func (r *Replica) WasReplaced() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.restore.replaced
}

// visibleMachine returns the machine that reads see. The caller holds r.mu.
func (r *Replica) visibleMachine() *fsm.Machine {
	if r.restore.pinned != nil {
		return r.restore.pinned
	}
	return r.machine
}

// CommitRestoreUpTo calls CommitRestore if Raft's commit index covers the pending snapshot.
func (r *Replica) CommitRestoreUpTo(committed uint64) {
	if end := r.restore.pendingEnd.Load(); end != 0 && committed >= end {
		r.CommitRestore()
	}
}

// CommitRestore marks the pending snapshot as committed and makes its state visible.
func (r *Replica) CommitRestore() {
	if r.restore.pendingEnd.Load() == 0 {
		return
	}
	r.mu.Lock()
	end := r.restore.pendingEnd.Swap(0)
	if end == 0 {
		r.mu.Unlock()
		return
	}
	r.restore.pinned = nil
	r.restore.blocked.Store(false)
	r.publishTime()
	index := r.machine.Index()
	r.events.reset(max(end, index))
	r.mu.Unlock()
	if err := r.restore.uncommitted.Remove(end); err != nil {
		r.Stop(fmt.Errorf("recording that a snapshot is committed: %w", err))
		return
	}
	r.applied.advance(index)
	// The previous state is now garbage, and nothing else would trigger a collection soon.
	r.cfg.Spawn(debug.FreeOSMemory)
}

// OnRestoreRefused removes the record of an uncommitted snapshot after Raft has refused the
// snapshot. before lists the stored snapshots that ended at the same entry before the attempt. If
// there are more now, Raft has stored the snapshot and failed afterwards. The node then stops, and
// its next start sets the snapshot aside (DiscardInterrupted).
func (r *Replica) OnRestoreRefused(end raftlog.Position, before []string) {
	if len(snapshotstore.EndingAt(r.cfg.DataDir, end)) > len(before) {
		r.Stop(errors.New("a snapshot was stored and could not be restored: restart the process"))
		return
	}
	if r.restore.pendingEnd.Load() != 0 {
		return // another snapshot may still be uncommitted
	}
	if err := r.restore.uncommitted.Remove(end.Index); err != nil {
		r.Stop(fmt.Errorf("recording that a snapshot was refused: %w", err))
	}
}
