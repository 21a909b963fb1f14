package replica

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
)

// restoreView is the part of a replica that deals with snapshots of others.
//
// Raft applies only committed entries, but it restores a snapshot before that is committed: an
// operator's, first on the leader and then on each follower. It can vanish with its leader. So a
// replica shows the state from before, and its applied index stays, until an entry at or behind the
// end of the snapshot is committed. A read that got its index before the restore sees the state
// from before; one that got it afterwards waits.
type restoreState struct {
	// an operator's restore has begun here, and is not committed: no read gets an index
	blocked atomic.Bool
	// the end of the snapshot that the machine was restored from; nil: none
	base atomic.Pointer[raftlog.Position]
	// the same index, until it is known to be committed; 0: it is
	pendingEnd atomic.Uint64
	// what reads see meanwhile; nil: the machine. Guarded by the replica's lock
	pinned *fsm.Machine
	// the machine was replaced since hold. Guarded by the replica's lock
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

// MarkUncommitted records on disk that a snapshot ending at index may not be committed.
func (r *Replica) MarkUncommitted(index uint64) error { return r.restore.uncommitted.Add(index) }

// PinView keeps what is visible as it is, and gives no read an index.
func (r *Replica) PinView() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restore.pinned, r.restore.replaced = r.machine, false
	r.restore.blocked.Store(true)
}

// UnpinView ends hold when nothing was restored.
func (r *Replica) UnpinView() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.restore.pinned = nil
	r.restore.blocked.Store(false)
}

// ReadsBlocked reports whether no read may begin.
func (r *Replica) ReadsBlocked() bool { return r.restore.blocked.Load() }

// replaceMachine replaces the machine by one that was restored from a snapshot, and reports whether
// the snapshot is known to be committed.
func (r *Replica) replaceMachine(m *fsm.Machine, end raftlog.Position) (committed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	committed = !r.restore.uncommitted.Has(end.Index)
	if !committed {
		r.restore.pendingEnd.Store(end.Index)
		// a node that starts has no other state to show
		if r.restore.pinned == nil && r.machine.Index() > 0 {
			r.restore.pinned = r.machine
		}
	}
	r.machine, r.restore.replaced = m, true
	r.restore.base.Store(&end)
	return committed
}

// WasReplaced reports whether the machine was replaced since hold.
func (r *Replica) WasReplaced() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.restore.replaced
}

// visibleMachine is the machine that reads see. The replica's lock is held.
func (r *Replica) visibleMachine() *fsm.Machine {
	if r.restore.pinned != nil {
		return r.restore.pinned
	}
	return r.machine
}

// CommitRestoreUpTo takes note of Raft's commit index.
func (r *Replica) CommitRestoreUpTo(committed uint64) {
	if end := r.restore.pendingEnd.Load(); end != 0 && committed >= end {
		r.CommitRestore()
	}
}

// CommitRestore shows the restored state: its snapshot is committed.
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
	index := r.machine.Index()
	r.mu.Unlock()
	if err := r.restore.uncommitted.Remove(end); err != nil {
		r.Stop(fmt.Errorf("noting that a snapshot is committed: %w", err))
		return
	}
	r.applied.advance(index)
	// The state before is garbage as large as the state, and nothing else would make the collector
	// look for it soon.
	r.cfg.Spawn(debug.FreeOSMemory)
}

// OnRestoreRefused is called when Raft has refused a snapshot that was announced to uncommitted.
// before are the snapshots that ended at the same entry already. If the snapshot was stored all the
// same, because the disk failed later, the node stops: its next start deletes the snapshot
// (discardInterrupted).
func (r *Replica) OnRestoreRefused(end raftlog.Position, before []string) {
	if len(snapshotstore.EndingAt(r.cfg.DataDir, end)) > len(before) {
		r.Stop(errors.New("a snapshot was stored and could not be restored: the process has to start again"))
		return
	}
	if r.restore.pendingEnd.Load() != 0 {
		return // another snapshot may still not be committed
	}
	if err := r.restore.uncommitted.Remove(end.Index); err != nil {
		r.Stop(fmt.Errorf("noting that a snapshot was refused: %w", err))
	}
}
