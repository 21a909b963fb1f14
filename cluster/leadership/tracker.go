// Package leadership tracks the current leader and lets requests wait for one. A request without a
// leader waits 1.2 s and then probes the voters. If no majority answers, the request is refused.
// Otherwise an election is in progress, and the request waits up to 10 s, or until the node is
// found to be stranded (its waiting requests cannot succeed). The limit of 10 s does not apply
// while stalled disks of the voters explain the delay.
package leadership

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

// Target is the leader to which proposals and read index requests go.
type Target struct {
	Local  bool
	Server raft.Server
	Term   uint64
}

// Config holds the dependencies of a Tracker. All fields are required.
type Config struct {
	Tasks   *task.Group
	Replica *replica.Replica
	Raft    *localraft.Handle
	Info    *nodeinfo.Client
	RPC     *rpc.Transport
	// CheckStranded returns an error while no request can succeed, whether or not a leader exists.
	CheckStranded func() error
	// DisksStalledWithin reports whether, within the given time before now, so many disks have
	// stalled or failed that the other voters were no quorum.
	DisksStalledWithin func(time.Duration) bool
}

// Tracker holds this node's view of the current leader, and lets requests wait for one.
type Tracker struct {
	cfg    Config
	probes *task.Coalescer // shares one run of ProbeQuorum among concurrent callers

	mu     sync.Mutex
	leader raft.Server // ID and address, as Raft last reported them
	// readyTerm is the last term in which this node led and applied its first entry.
	readyTerm       uint64
	hasLeader       bool      // a leader is known and, if local, ready
	lostAt          time.Time // when a leader was last lost
	since           time.Time // when the leader last changed
	removed         bool      // other members report that this node was removed
	probe           quorumProbe
	leaderCtx       context.Context // ends at the next change of the leader
	cancelLeaderCtx context.CancelFunc
}

// New returns a Tracker that knows no leader.
func New(cfg Config) *Tracker {
	now := time.Now()
	l := &Tracker{cfg: cfg, lostAt: now, since: now}
	l.probes = task.NewCoalescer(cfg.Tasks, l.ProbeQuorum)
	l.leaderCtx, l.cancelLeaderCtx = context.WithCancel(context.Background())
	return l
}

// Update reads the leader from Raft, and wakes all waiters if it has changed.
func (l *Tracker) Update(r *raft.Raft, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	addr, id := l.cfg.Raft.Leader() // read under the lock, so an old value never replaces a newer one
	known := id != ""
	if known && string(id) == l.cfg.Raft.ID() { // this node counts as the leader only once it is ready
		known = l.readyTerm == r.CurrentTerm()
	}
	if id == l.leader.ID && addr == l.leader.Address && known == l.hasLeader {
		return
	}
	if id != l.leader.ID {
		l.since = now
	}
	if l.hasLeader {
		l.lostAt = now
	}
	if known {
		l.removed = false
	}
	l.leader = raft.Server{ID: id, Address: addr}
	l.hasLeader = known
	l.cancelLeaderCtx()
	l.leaderCtx, l.cancelLeaderCtx = context.WithCancel(context.Background())
}

// SetReady records that this node has applied its first entry as the leader of term. Terms only
// grow, so the node is ready as long as that term is current.
func (l *Tracker) SetReady(term uint64) {
	l.mu.Lock()
	l.readyTerm = max(l.readyTerm, term)
	l.mu.Unlock()
}

// Current returns the leader, whether it can take requests, and a context that ends at the next
// change.
func (l *Tracker) Current() (Target, bool, context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := Target{Local: string(l.leader.ID) == l.cfg.Raft.ID(), Server: l.leader, Term: l.readyTerm}
	return t, l.hasLeader, l.leaderCtx
}

// LostSince returns when a leader was last lost, or the start time if there has been none.
func (l *Tracker) LostSince() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostAt
}

// LeaderSince returns when the leader last changed.
func (l *Tracker) LeaderSince() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}

// Latest returns Raft's present leader, and when the leader last changed. It updates the Tracker
// first, which can lag behind Raft. Otherwise the loss of a leader would get the time of the
// previous change, and the node would seem to have been without a leader for long.
func (l *Tracker) Latest(r *raft.Raft) (leader raft.Server, since time.Time) {
	l.Update(r, time.Now())
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader, l.since
}

// SetRemoved records whether other members report that this node was removed.
func (l *Tracker) SetRemoved(v bool) {
	l.mu.Lock()
	l.removed = v
	l.mu.Unlock()
}

func (l *Tracker) reportedRemoved() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.removed
}

// IsRemoved reports whether this node is missing from its own configuration or from that of other
// members.
func (l *Tracker) IsRemoved() bool {
	return l.reportedRemoved() || !l.cfg.Raft.HasServer(l.cfg.Raft.ID())
}
