// Package localraft gives the components of a node access to its Raft instance and configuration.
// The components are created at startup, but Raft starts only after an init or a join.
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

// Config describes the local server.
type Config struct {
	Tasks *task.Group
	Self  fsm.Member
	// Sealed returns Member.Sealed, which changes when the node takes up unseal keys. It may be nil.
	Sealed func() bool
	// Multiplier scales the timeouts.
	Multiplier float64
}

// Handle refers to the node's Raft instance, which starts only when the node is in a cluster.
type Handle struct {
	cfg   Config
	store *raftlog.Store // set before the field raft, whose atomic store publishes it
	raft  atomic.Pointer[raft.Raft]

	quiesceAllowed atomic.Bool
	servedRead     atomic.Bool // since the last call of MayQuiesce
	readMark       atomic.Bool // see TakeReadMark

	timeouts   timeouts
	succession atomic.Pointer[Succession] // see EndTerm
}

// New returns a Handle without a Raft instance.
func New(cfg Config) *Handle {
	h := &Handle{cfg: cfg}
	h.succession.Store(new(Succession))
	return h
}

// Set publishes the started Raft instance and its store. It is called once.
func (h *Handle) Set(r *raft.Raft, store *raftlog.Store) {
	setLease(r, endlessLease)
	h.store = store
	h.raft.Store(r)
}

// Get returns the Raft instance, or nil before the node is in a cluster.
func (h *Handle) Get() *raft.Raft { return h.raft.Load() }

// Store returns the log store. It may be called once Get has returned an instance.
func (h *Handle) Store() *raftlog.Store { return h.store }

// Self returns the ID, addresses and version of this node.
func (h *Handle) Self() fsm.Member {
	self := h.cfg.Self
	self.Sealed = h.cfg.Sealed != nil && h.cfg.Sealed()
	return self
}

// ID returns the ID of this node.
func (h *Handle) ID() string { return h.cfg.Self.ID }

// Addr returns the advertised cluster address of this node.
func (h *Handle) Addr() string { return h.cfg.Self.ClusterAddr }

// AllowQuiescing sets whether this node, as leader, may send fewer heartbeats while there are no
// requests.
func (h *Handle) AllowQuiescing(allowed bool) { h.quiesceAllowed.Store(allowed) }

// NoteRead records a client's read, which keeps the cluster from quiescing.
func (h *Handle) NoteRead() {
	if !h.servedRead.Load() {
		h.servedRead.Store(true)
	}
	if !h.readMark.Load() {
		h.readMark.Store(true)
	}
}

// MayQuiesce reports whether quiescing is allowed and no read was served since the last call.
func (h *Handle) MayQuiesce() bool { return !h.servedRead.Swap(false) && h.quiesceAllowed.Load() }

// TakeReadMark reports whether a read was served since the last call.
func (h *Handle) TakeReadMark() bool { return h.readMark.Swap(false) }

// NoClusterError returns the error for requests to a node that is not in a cluster yet.
func NoClusterError() error { return fsm.Errorf(fsm.Unavailable, "this node is not in a cluster yet") }

// Leading returns the Raft instance if this node leads, and rpc.ErrNotLeader otherwise.
func (h *Handle) Leading() (*raft.Raft, error) {
	r := h.Get()
	if r == nil || !h.LeadsInTerm(r.CurrentTerm()) {
		return nil, rpc.ErrNotLeader
	}
	return r, nil
}

// LeadsInTerm reports whether this node leads in term.
func (h *Handle) LeadsInTerm(term uint64) bool {
	r := h.Get()
	if r == nil || r.State() != raft.Leader {
		return false
	}
	return r.CurrentTerm() == term && term > h.succession.Load().Ended
}

// Succession describes the end of this node's leadership.
type Succession struct {
	Ended  uint64      // the term in which this node has led
	Leader raft.Server // empty if it is unknown
	Term   uint64      // of Leader
	// ExpectedUntil is the time until which Leader counts as the leader although Raft has not heard
	// from it. The successor's first message needs a new connection, which takes seconds if this
	// node loses packets.
	ExpectedUntil time.Time
}

// EndTerm records that another node has succeeded this leader. Raft does not notice that while it waits
// for the disk, but the writes that wait at this node can already go to the successor.
func (h *Handle) EndTerm(s Succession) { h.succession.Store(&s) }

// LeaderTerm returns the term of the node that Leader returns.
func (h *Handle) LeaderTerm() uint64 { return max(h.CurrentTerm(), h.succession.Load().Term) }

// Leader returns the current leader, or empty values. Raft must be running.
func (h *Handle) Leader() (raft.ServerAddress, raft.ServerID) {
	r := h.Get()
	addr, id := r.LeaderWithID()
	if s := h.succession.Load(); s.overrides(r, id) {
		return s.Leader.Address, s.Leader.ID
	}
	return addr, id
}

// overrides reports whether s.Leader is more recent than the leader that r reports, which may be "".
func (s *Succession) overrides(r *raft.Raft, reported raft.ServerID) bool {
	if reported != "" {
		return r.CurrentTerm() <= s.Ended // Raft has not noticed the end of the term
	}
	// Raft knows no leader, and the successor's first message may still be on its way.
	return r.CurrentTerm() <= s.Term && time.Now().Before(s.ExpectedUntil)
}

// CurrentTerm returns Raft's current term, or 0 before Raft runs.
func (h *Handle) CurrentTerm() uint64 {
	if r := h.Get(); r != nil {
		return r.CurrentTerm()
	}
	return 0
}

// LastIndex returns the last index of the log, or 0 before Raft runs.
func (h *Handle) LastIndex() uint64 {
	if r := h.Get(); r != nil {
		return r.LastIndex()
	}
	return 0
}

// CommitIndex returns Raft's commit index, or 0 before Raft runs.
func (h *Handle) CommitIndex() uint64 {
	if r := h.Get(); r != nil {
		return r.CommitIndex()
	}
	return 0
}

// LastLogTerm returns the term of the last entry in the log or the latest snapshot.
func LastLogTerm(r *raft.Raft) uint64 {
	stats := r.Stats() // the values are always numbers
	log, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	snapshot, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return max(log, snapshot)
}

// WaitForFuture waits for f or until the node closes. Raft never answers a future that was queued
// at its shutdown. The goroutine that waits for such a future leaks.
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

// TakeSnapshot takes and opens a snapshot that includes the entry at index reach.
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
