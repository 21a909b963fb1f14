package localraft

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Times of a LAN; Multiplier stretches them. A killed leader is noticed after 1 to 2
// heartbeat time-outs, and replaced within about one election time-out more.
const (
	HeartbeatTimeout   = 400 * time.Millisecond
	ElectionTimeout    = 400 * time.Millisecond
	LeaderLeaseTimeout = 300 * time.Millisecond
	CommitTimeout      = 200 * time.Millisecond // see parallelSender.sendCommitIndex
)

// Config describes the local server.
type Config struct {
	Tasks *task.Group
	Self  fsm.Member
	// Multiplier scales the timeouts.
	Multiplier float64
}

// Handle refers to the node's Raft instance, which starts only when the node is in a cluster.
type Handle struct {
	cfg   Config
	store *raftlog.Store // written before raft
	raft  atomic.Pointer[raft.Raft]
}

// New returns a Handle without a Raft instance.
func New(cfg Config) *Handle { return &Handle{cfg: cfg} }

// Set publishes the started Raft instance and its store. It is called once.
func (h *Handle) Set(r *raft.Raft, store *raftlog.Store) {
	h.store = store
	h.raft.Store(r)
}

// Get returns the Raft instance, or nil before the node is in a cluster.
func (h *Handle) Get() *raft.Raft { return h.raft.Load() }

// Store returns the log store. It may be called once Get has returned an instance.
func (h *Handle) Store() *raftlog.Store { return h.store }

// Self returns the ID, addresses and version of this node.
func (h *Handle) Self() fsm.Member { return h.cfg.Self }

// ID returns the ID of this node.
func (h *Handle) ID() string { return h.cfg.Self.ID }

// Addr returns the advertised cluster address of this node.
func (h *Handle) Addr() string { return h.cfg.Self.ClusterAddr }

// Scale applies the performance multiplier to a timeout.
func (h *Handle) Scale(d time.Duration) time.Duration {
	return time.Duration(float64(d) * h.cfg.Multiplier)
}

func NoClusterError() error { return fsm.Errorf(fsm.Unavailable, "this node is not in a cluster yet") }

// Leading returns Raft if this node leads.
func (h *Handle) Leading() (*raft.Raft, error) {
	r := h.Get()
	if r == nil || r.State() != raft.Leader {
		return nil, rpc.ErrNotLeader
	}
	return r, nil
}

// LeadsInTerm reports whether this node leads in term, according to Raft.
func (h *Handle) LeadsInTerm(term uint64) bool {
	r := h.Get()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

// CurrentTerm is Raft's current term, 0 before it runs.
func (h *Handle) CurrentTerm() uint64 {
	if r := h.Get(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// LastIndex is the last index of the log, 0 before Raft runs.
func (h *Handle) LastIndex() uint64 {
	if r := h.Get(); r != nil {
		return r.LastIndex()
	}
	return 0
}

// CommitIndex is the last index that Raft knows to be committed, 0 before it runs.
func (h *Handle) CommitIndex() uint64 {
	if r := h.Get(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// LastLogTerm is the term of the last entry, in the log or in the latest snapshot.
func LastLogTerm(r *raft.Raft) uint64 {
	stats := r.Stats() // raft has formatted the numbers
	log, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	snapshot, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(log, snapshot)
}

// WaitForFuture waits for a future of Raft, but no longer than the node lives: a future that
// was queued when Raft shut down is never answered, and its goroutine is left behind.
func (h *Handle) WaitForFuture(f raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- f.Error() }()
	select {
	case err := <-done:
		return err
	case <-h.cfg.Tasks.Done():
		return fmt.Errorf("the node is closing: %w", h.cfg.Tasks.Context().Err())
	}
}

// TakeSnapshot takes a snapshot of this node's state, which must have entry reach, and opens it.
func (h *Handle) TakeSnapshot(reach uint64) (*raft.SnapshotMeta, io.ReadCloser, error) {
	r := h.Get()
	if r == nil || r.AppliedIndex() < reach {
		return nil, nil, fmt.Errorf("entry %d is not committed yet", reach)
	}
	f := r.Snapshot()
	if err := h.WaitForFuture(f); err != nil {
		return nil, nil, err
	}
	meta, state, err := f.Open()
	// Raft counts an entry as applied before the replica has it
	if err == nil && meta.Index < reach {
		err = errors.Join(fmt.Errorf("entry %d is not applied yet", reach), state.Close())
	}
	return meta, state, err
}
