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

// Snapshot implements raft.FSM: an image in O(pages), written later by Persist.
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
	i := fsmSnapshot{Frozen: r.machine.Freeze(), log: r.cfg.Logger, closing: r.cfg.Closing, dir: r.cfg.DataDir}
	r.cfg.Logger.Debug("froze the state for a snapshot", "index", i.Index(), "took", time.Since(begin))
	return i, nil
}

// Restore implements raft.FSM. The state never goes back: of a snapshot that is older than what was
// applied already, nothing is taken, and Raft's repetition of what came since has no effect. For an
// operator's that would be no success: it is an error, at which Raft ends the process.
func (r *Replica) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	begin := time.Now()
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
		if r.replaceMachine(m, end) {
			r.applied.advance(m.Index())
		}
	case r.ReadsBlocked() && !r.WasReplaced(): // restoreOnLeader sees to it that this cannot be: to stay silent would be to diverge
		return fmt.Errorf("the state to restore is of index %d, this replica is at %d", m.Index(), at)
	default:
		r.cfg.Logger.Warn("a snapshot is older than the state, which stays", "snapshot", m.Index(), "state", at)
		if err := r.restore.uncommitted.Remove(end.Index); err != nil {
			return err
		}
	}
	r.cfg.Logger.Info("restored a snapshot", "index", m.Index(), "took", time.Since(begin))
	// What it took to restore, and the state before, is garbage as large as the state itself, and
	// nothing else that a node does would make the collector look for it soon.
	debug.FreeOSMemory()
	return nil
}

// machineIndex is that of the machine. Only the goroutine that calls it changes the machine.
func (r *Replica) machineIndex() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.machine.Index()
}

// fsmSnapshot is a frozen machine on its way to disk.
type fsmSnapshot struct {
	*fsm.Frozen
	log     hclog.Logger
	closing <-chan struct{}
	dir     string // of the node; "": the sink is no file
}

// Persist implements raft.FSMSnapshot.
func (i fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	begin := time.Now()
	to := snapshotstore.NewThrottledWriter(sink, i.closing)
	if file, err := to.SyncFile(i.dir, sink); err == nil {
		defer file.Close()
	} else {
		i.log.Debug("the snapshot reaches the disk at its end only", "error", err)
	}
	if err := snapshot.Write(to, i.Frozen); err != nil {
		sink.Cancel()
		return err
	}
	i.log.Debug("wrote a snapshot", "index", i.Index(), "took", time.Since(begin))
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (fsmSnapshot) Release() {}
