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

// Target is where proposals and read indexes go: a leader in its term.
type Target struct {
	Local bool
	Addr  string
	Term  uint64
}

// Config holds the dependencies of a Tracker. All fields are required.
type Config struct {
	Tasks        *task.Group
	Replica      *replica.Replica
	Raft         *localraft.Handle
	Info         *nodeinfo.Client
	RPC          *rpc.Transport
	ProbeTimeout time.Duration // see cluster.Tuning
}

// leadership is what this node believes about who leads, and lets requests wait for it.
type Tracker struct {
	cfg    Config
	probes *task.Coalescer // of ProbeQuorum

	mu   sync.Mutex
	id   string
	addr string
	// the last term in which this node led and its first entry was applied
	readyTerm       uint64
	hasLeader       bool      // requests have somewhere to go
	lostAt          time.Time // when there was last somebody to go to
	since           time.Time // when the leader last changed
	removed         bool      // the other members say that this node is none
	probe           quorumProbe
	leaderCtx       context.Context // ends at the next change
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

// Update takes what Raft says now, and wakes everyone who waits if that is news.
func (l *Tracker) Update(r *raft.Raft, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	addr, id := r.LeaderWithID() // under the lock: what is older never replaces what is newer
	known := id != "" && (string(id) != l.cfg.Raft.ID() || l.readyTerm == r.CurrentTerm())
	if string(id) == l.id && string(addr) == l.addr && known == l.hasLeader {
		return
	}
	if string(id) != l.id {
		l.since = now
	}
	if l.hasLeader {
		l.lostAt = now
	}
	if known {
		l.removed = false
	}
	l.id, l.addr, l.hasLeader = string(id), string(addr), known
	l.cancelLeaderCtx()
	l.leaderCtx, l.cancelLeaderCtx = context.WithCancel(context.Background())
}

// SetReady notes that this node led in term and applied an entry of its own. Terms only
// grow, so that "ready is the current term" says that this still holds.
func (l *Tracker) SetReady(term uint64) {
	l.mu.Lock()
	l.readyTerm = max(l.readyTerm, term)
	l.mu.Unlock()
}

// Current returns the leader, if requests can go to one, and a context that ends at the next
// change.
func (l *Tracker) Current() (Target, bool, context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Target{Local: l.id == l.cfg.Raft.ID(), Addr: l.addr, Term: l.readyTerm}, l.hasLeader, l.leaderCtx
}

// LostSince returns the time from which patience counts.
func (l *Tracker) LostSince() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lostAt
}

func (l *Tracker) LeaderSince() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since
}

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

// IsRemoved reports whether the configuration does not have this node, or the others say so.
func (l *Tracker) IsRemoved() bool {
	return l.reportedRemoved() || !l.cfg.Raft.HasServer(l.cfg.Raft.ID())
}
