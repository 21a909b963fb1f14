// Package replica runs the state machine as a raft.BatchingFSM and gives readers a consistent view
// of it. The applied index never decreases. After an error that could make it diverge, a replica
// stops permanently.
package replica

import (
	"fmt"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/snapshotstore"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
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
	// OnDivergence is called when the state hash differs from the majority's, and must stop the
	// replica. The default is Fail.
	OnDivergence func(cause error)
	// OnTime gets the time and the calendar of the committed state before readers see that state. It runs
	// under the replica's lock.
	OnTime func(clustertime.Log)
	// MakeRoom is called before a snapshot of up to n bytes is decoded, and the returned function
	// afterwards.
	MakeRoom func(n int64) (done func())
}

// Replica is the local state machine with its lock. Raft calls ApplyBatch, Snapshot and Restore
// from one goroutine. Persist runs concurrently with them.
type Replica struct {
	cfg Config

	mu      sync.RWMutex
	machine *fsm.Machine
	events  eventSource

	applied   appliedIndex
	restore   restoreState
	hasher    *stateHasher
	snapshots snapshotGuard

	configurationIndex atomic.Uint64 // see ConfigurationIndex

	failed    chan error
	stopError atomic.Pointer[error]
	stopped   chan struct{} // closed by Stop
}

// New returns a replica with an empty state machine.
func New(cfg Config) *Replica {
	if cfg.Spawn == nil {
		cfg.Spawn = func(f func()) bool { go f(); return true }
	}
	if cfg.OnTime == nil {
		cfg.OnTime = func(clustertime.Log) {}
	}
	r := &Replica{cfg: cfg, machine: fsm.New(), failed: make(chan error, 1), stopped: make(chan struct{})}
	r.applied.signal = make(chan struct{}, 1)
	r.snapshots.writing = make(chan struct{}, 1)
	if cfg.OnDivergence == nil {
		cfg.OnDivergence = r.Fail
	}
	r.hasher = &stateHasher{
		fail: cfg.OnDivergence, spawn: cfg.Spawn, closing: cfg.Closing,
		running: map[uint64]bool{}, hashDone: make(chan struct{}),
	}
	if cfg.DataDir != "" {
		r.hasher.copied.load(filepath.Join(cfg.DataDir, "snapshots", "copied"))
	}
	r.SetRestoreHooks(func(raftlog.Position) error { return nil }, new(snapshotstore.Uncommitted))
	return r
}

// ApplyResult is the result of ApplyBatch for one log entry.
type ApplyResult struct {
	Results []fsm.Result
	Err     error
}

// Apply implements raft.FSM; Raft uses ApplyBatch.
func (r *Replica) Apply(l *raft.Log) any { return r.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (r *Replica) ApplyBatch(logs []*raft.Log) []any {
	r.CommitRestore() // Raft applies only committed entries
	r.applied.reportProgress()
	out := make([]any, len(logs))
	for done := 0; done < len(logs); {
		n, index := r.applySome(logs[done:], out[done:])
		r.applied.advance(index)
		done += n
	}
	return out
}

// ConfigurationIndex returns an index after which the replica has applied no change of Raft's
// configuration. It is the index of the last change, or the end of a later snapshot that was
// restored.
func (r *Replica) ConfigurationIndex() uint64 { return r.configurationIndex.Load() }

// applySome applies entries under one lock. While dead tokens wait to be reclaimed, it applies only
// one: each entry then takes milliseconds, and readers must not wait for a whole batch.
func (r *Replica) applySome(logs []*raft.Log, out []any) (n int, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for n < len(logs) && (n == 0 || !r.machine.ReclaimPending()) {
		out[n] = r.apply(logs[n])
		n++
	}
	r.publishTime()
	return n, r.machine.Index()
}

// publishTime calls Config.OnTime. The caller holds r.mu.
func (r *Replica) publishTime() { r.cfg.OnTime(timeOf(r.machine)) }

func timeOf(m *fsm.Machine) clustertime.Log {
	return clustertime.Log{Stamp: m.Now(0), Calendar: m.Calendar(), Epoch: m.TimeEpoch()}
}

func (r *Replica) apply(l *raft.Log) ApplyResult {
	if err := r.Err(); err != nil {
		return ApplyResult{Err: fmt.Errorf("the replica has stopped: %w", err)}
	}
	if l.Type == raft.LogConfiguration {
		r.configurationIndex.Store(max(l.Index, r.machine.Index()))
	}
	if l.Type != raft.LogCommand {
		if l.Index > r.machine.Index() {
			r.events.publish(l, r.machine.Now(0), nil)
		}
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
		r.events.publish(l, r.machine.Now(0), r.machine.Events())
	}
	return ApplyResult{Results: rs, Err: err}
}

// Fail stops the replica because of an error in the state machine. Continuing could silently
// diverge from the other replicas.
func (r *Replica) Fail(err error) {
	r.Stop(fmt.Errorf("state machine: %w", err))
}

// Stop stops the replica permanently, which also stops the node. Only the first call has an effect.
func (r *Replica) Stop(err error) {
	r.stop(err, func() { r.cfg.Logger.Error("the state cannot be trusted: stopping replica", "error", err) })
}

// StopQuietly is Stop for a cause that is no fault of the state. The caller logs the cause.
func (r *Replica) StopQuietly(cause error) { r.stop(cause, func() {}) }

func (r *Replica) stop(err error, log func()) {
	if !r.stopError.CompareAndSwap(nil, &err) {
		return
	}
	log()
	r.failed <- err
	close(r.stopped)
}

// Err returns why the replica has stopped, or nil.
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

// Precheck is fsm.Machine.Precheck. A stopped replica refuses nothing.
func (r *Replica) Precheck(c fsm.Command, now token.Instant) (result fsm.Result, events []fsm.Event, refused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Err() != nil {
		return fsm.Result{}, nil, false
	}
	defer func() { // the HTTP server would recover, and go on with a state that is half changed
		if cause := recover(); cause != nil {
			r.Fail(fmt.Errorf("panic in the precheck of %T: %v\n%s", c, cause, debug.Stack()))
		}
	}()
	return r.visibleMachine().Precheck(c, now)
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

// Preselect scans the tokens for a command with a filter that is about to be proposed. It does not
// hold the lock during the scan. See fsm.Preselection.
func (r *Replica) Preselect(p *fsm.Preselection, now token.Instant, yield func()) error {
	r.mu.Lock()
	p.Freeze(r.machine, now)
	r.mu.Unlock()
	if err := p.Scan(yield); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p.Offer(r.machine)
	return nil
}
