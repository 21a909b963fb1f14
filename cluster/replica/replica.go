package replica

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
)

// Config holds the dependencies of a Replica. Only Logger is required.
type Config struct {
	Logger hclog.Logger
	// DataDir is the directory in which Raft stores snapshots.
	DataDir string
	// Closing aborts snapshot writes and hashing when it is closed.
	Closing <-chan struct{}
	// Spawn starts background work and reports whether it did. The default is a go statement.
	Spawn func(func()) bool
}

// replica is the machine with its lock, as Raft drives it. Raft calls ApplyBatch,
// Snapshot and Restore on one goroutine, never at the same time; Persist runs beside them.
type Replica struct {
	cfg Config

	mu      sync.RWMutex
	machine *fsm.Machine

	applied appliedIndex
	restore restoreState
	hasher  *stateHasher

	failed    chan error
	stopError atomic.Pointer[error]
	stopped   chan struct{} // closed when broken
}

// New returns a replica with an empty state machine.
func New(cfg Config) *Replica {
	if cfg.Spawn == nil {
		cfg.Spawn = func(f func()) bool { go f(); return true }
	}
	r := &Replica{cfg: cfg, machine: fsm.New(), failed: make(chan error, 1), stopped: make(chan struct{})}
	r.applied.signal = make(chan struct{}, 1)
	r.hasher = &stateHasher{fail: r.Fail, spawn: cfg.Spawn, closing: cfg.Closing, running: map[uint64]bool{}, hashDone: make(chan struct{})}
	r.SetRestoreHooks(func(raftlog.Position) error { return nil }, new(snapshotstore.Uncommitted))
	return r
}

// ApplyResult is what ApplyBatch returns for one log entry.
type ApplyResult struct {
	Results []fsm.Result
	Err     error
}

// Apply implements raft.FSM; Raft uses ApplyBatch.
func (r *Replica) Apply(l *raft.Log) any { return r.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (r *Replica) ApplyBatch(logs []*raft.Log) []any {
	r.CommitRestore() // Raft applies only what is committed
	out := make([]any, len(logs))
	for len(logs) > 0 {
		n, index := r.applySome(logs, out[len(out)-len(logs):])
		r.applied.advance(index)
		logs = logs[n:]
	}
	return out
}

// applySome applies at least one entry, and all of them unless dead tokens wait to be reclaimed:
// then every entry takes a few milliseconds, and readers must not wait for more than one of them.
func (r *Replica) applySome(logs []*raft.Log, out []any) (n int, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n < len(logs) && (n == 0 || !r.machine.ReclaimPending()) {
		out[n] = r.apply(logs[n])
		n++
	}
	return n, r.machine.Index()
}

func (r *Replica) apply(l *raft.Log) ApplyResult {
	if err := r.Err(); err != nil {
		return ApplyResult{Err: fmt.Errorf("the replica has stopped: %w", err)}
	}
	if l.Type != raft.LogCommand {
		r.machine.Advance(l.Index)
		return ApplyResult{}
	}
	if l.Index <= r.machine.Index() {
		return ApplyResult{} // already in the snapshot that was restored
	}
	if err := raftlog.VerifyChecksum(l); err != nil {
		r.Fail(err)
		return ApplyResult{Err: err}
	}
	rs, err := r.machine.Apply(l.Index, l.Data)
	if err != nil {
		r.Fail(err)
	} else {
		r.hasher.onApplied(r.machine)
	}
	return ApplyResult{Results: rs, Err: err}
}

// Fail stops this replica for ever: going on could diverge from the others in silence.
func (r *Replica) Fail(err error) {
	r.Stop(fmt.Errorf("state machine: %w", err))
}

// Stop ends this replica, and with it the node.
func (r *Replica) Stop(err error) {
	if !r.stopError.CompareAndSwap(nil, &err) {
		return
	}
	r.cfg.Logger.Error("this replica cannot be trusted any more and stops", "error", err)
	r.failed <- err
	close(r.stopped)
}

// Err returns why the replica has stopped, nil if it has not.
func (r *Replica) Err() error {
	if err := r.stopError.Load(); err != nil {
		return *err
	}
	return nil
}

// View runs f under the read lock.
func (r *Replica) View(f func(*fsm.Machine)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	f(r.visibleMachine())
}

// Failed returns a channel that delivers the error of Stop once.
func (r *Replica) Failed() <-chan error { return r.failed }

// Stopped returns a channel that Stop closes.
func (r *Replica) Stopped() <-chan struct{} { return r.stopped }

// Freeze takes an image of the state in O(pages).
func (r *Replica) Freeze() (*fsm.Frozen, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("the replica has stopped: %w", err)
	}
	return r.visibleMachine().Freeze(), nil
}

// VerifyInvariants verifies every invariant of the machine, one after the other: writes wait for
// the longest, not for all of them. Each holds at every index, so that they need not be looked at
// at the same one.
func (r *Replica) VerifyInvariants() error {
	if err := r.Err(); err != nil {
		return err
	}
	for i, more := 0, true; more; i++ {
		var err error
		r.View(func(m *fsm.Machine) {
			checks := m.Checks()
			if more = i < len(checks); more {
				err = checks[i]()
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
