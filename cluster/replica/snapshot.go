package replica

import (
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// Snapshot implements raft.FSM. It freezes the state in O(pages), and Persist writes it later.
func (r *Replica) Snapshot() (raft.FSMSnapshot, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("the replica has stopped: %w", err)
	}
	if r.restore.pendingEnd.Load() != 0 {
		return nil, errors.New("the state comes from a snapshot that is not committed yet")
	}
	begin := time.Now()
	i := &fsmSnapshot{
		Frozen: r.machine.Freeze(), log: r.cfg.Logger, closing: r.cfg.Closing, dir: r.cfg.DataDir,
		guard: &r.snapshots, installations: r.snapshots.installations.Load(),
	}
	r.cfg.Logger.Debug("froze the state for a snapshot", "index", i.Index(), "took", time.Since(begin))
	return i, nil
}

// Restore implements raft.FSM. The state never moves backwards: a snapshot older than the applied
// index is ignored, and so are the entries that Raft then replays. Ignoring an operator's restore
// would be wrong, so that case is an error, on which Raft ends the process.
func (r *Replica) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	begin := time.Now()
	r.snapshots.endOwnSnapshot()
	if r.cfg.MakeRoom != nil {
		var present fsm.MemoryStatus
		r.View(func(m *fsm.Machine) { present = m.Memory() })
		done := r.cfg.MakeRoom(max(present.Limit(), present.Used))
		defer done()
	}
	m, err := snapshot.Read(rc)
	if errors.Is(err, fsm.ErrClusterVersion) {
		r.Stop(err) // no later snapshot can be read either
	}
	if err != nil {
		return err
	}
	end, known := snapshotstore.EndOf(rc)
	if known {
		if err := r.restore.onRestore(end); err != nil {
			return err
		}
	}
	at := r.machineIndex()
	switch {
	case m.Index() >= at:
		r.configurationIndex.Store(m.Index())
		committed := r.replaceMachine(m, end)
		if committed {
			r.applied.advance(m.Index())
		}
	// An operator's restore is in progress, and its snapshot is older than the state. Package
	// backup prevents that. Ignoring the restore would make the replica diverge.
	case r.ReadsBlocked() && !r.WasReplaced():
		return fmt.Errorf("the state to restore is of index %d, this replica is at %d", m.Index(), at)
	default:
		r.cfg.Logger.Warn("ignoring a snapshot that is older than the state", "snapshot", m.Index(), "state", at)
		if err := r.restore.uncommitted.Remove(end.Index); err != nil {
			return err
		}
	}
	r.cfg.Logger.Info("restored a snapshot", "index", m.Index(), "took", time.Since(begin))
	// The old state and the decoding buffers are as large as the state itself, and nothing else
	// would trigger a collection soon.
	r.cfg.Spawn(debug.FreeOSMemory)
	return nil
}

// machineIndex returns the machine's index. It stays valid for the caller, because only the
// caller's goroutine changes the machine.
func (r *Replica) machineIndex() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.machine.Index()
}

// fsmSnapshot is a frozen state that Raft writes to disk.
type fsmSnapshot struct {
	*fsm.Frozen
	log     hclog.Logger
	closing <-chan struct{}
	dir     string // the data directory, or "" if the sink is not a file

	guard         *snapshotGuard
	installations uint64 // guard.installations when the state was frozen
	persisted     bool   // Persist was called
}

// Persist implements raft.FSMSnapshot.
func (i *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	i.guard.writing <- struct{}{}
	i.persisted = true
	begin := time.Now()
	to := snapshotstore.NewWriter(sink, i.closing)
	if file, err := to.SyncFile(i.dir, sink); err == nil {
		defer file.Close()
	} else {
		i.log.Debug("cannot sync the snapshot incrementally", "error", err)
	}
	if err := snapshot.Write(guardedWriter{to, i.guard, i.installations}, i.Frozen); err != nil {
		sink.Cancel()
		return err
	}
	i.log.Debug("wrote a snapshot", "index", i.Index(), "took", time.Since(begin))
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (i *fsmSnapshot) Release() {
	if i.persisted {
		<-i.guard.writing
	}
}
