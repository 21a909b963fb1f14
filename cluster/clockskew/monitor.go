// Package clockskew keeps a node's cluster time. It reads the clocks of the voters, applies the rules
// of package clustertime to them, and names the clocks that are wrong.
package clockskew

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// DefaultLimit is the default for the largest difference between clocks that agree.
	DefaultLimit = 10 * time.Second
	// checkInterval is how often a node checks whether its own wall clock was set (a step). It is
	// also the interval of the comparisons while a clock is wrong.
	checkInterval = 2 * time.Second
	// agreedInterval is the interval of the comparisons while all clocks are right.
	agreedInterval = 15 * time.Second
)

// Config holds the dependencies of a Monitor. All fields are required.
type Config struct {
	Logger hclog.Logger
	Tasks  *task.Group
	Raft   *localraft.Handle
	Info   *nodeinfo.Client
	RPC    *rpc.Transport
	// Now is the local wall clock.
	Now func() time.Time
	// Limit is the largest difference between clocks that agree.
	Limit time.Duration
}

// Monitor keeps the cluster time of a node. Its readers take no lock of the replica.
type Monitor struct {
	cfg     Config
	start   time.Time // the origin of clustertime.Uptime
	state   atomic.Pointer[state]
	stamp   atomic.Int64   // the time of the last applied entry
	round   task.Semaphore // held during a round of requests for the members' time
	wake    chan struct{}  // makes Run compare the clocks
	changed chan struct{}  // see Changed
	logged  []string       // the nodes whose clocks Run has logged as wrong

	mu      sync.Mutex // guards samples, and orders the writers of state
	samples map[raft.ServerID]sample
}

// state is the Monitor's knowledge of time. It is replaced as a whole, and never modified.
type state struct {
	clustertime.Clock
	own   token.Instant // the local wall clock at uptime 0, as of the last comparison
	stale bool          // the log has changed the Clock since the last comparison
}

// New returns a Monitor.
func New(cfg Config) *Monitor {
	m := &Monitor{
		cfg: cfg, start: time.Now(), round: make(task.Semaphore, 1), wake: make(chan struct{}, 1),
		changed: make(chan struct{}, 1), samples: map[raft.ServerID]sample{},
	}
	m.state.Store(&state{own: m.readOwn()})
	return m
}

func (m *Monitor) uptime() clustertime.Uptime { return clustertime.Uptime(time.Since(m.start)) }

// readOwn returns what the local wall clock would have read at uptime 0. The result changes only
// when that clock is set.
func (m *Monitor) readOwn() token.Instant {
	for tries := 1; ; tries++ { // the thread can lose its processor between the two readings
		before := m.uptime()
		wall := token.InstantOf(m.cfg.Now())
		took := time.Duration(m.uptime() - before)
		if took < time.Millisecond || tries == 5 {
			return wall.Add(-time.Duration(before))
		}
	}
}

// stepped reports whether the local wall clock was set since the comparison that s records. at is
// the present uptime. A delay between the reading of at and this call can look like a step.
func (m *Monitor) stepped(s *state, at clustertime.Uptime) bool {
	wall := token.InstantOf(m.cfg.Now())
	expected := s.own.Add(time.Duration(at))
	return wall.Sub(expected).Abs() > token.ClockTolerance
}

// current returns the state and the uptime. If the local wall clock was set, a sole voter first
// updates its cluster time. Any other node wakes Run, and returns the state unchanged.
func (m *Monitor) current() (*state, clustertime.Uptime) {
	s, at := m.state.Load(), m.uptime()
	if !s.Compared() || !m.stepped(s, at) {
		return s, at
	}
	if others, need := m.cfg.Raft.OtherVoters(); len(others) > 0 || need > 0 {
		m.Wake()
		return s, m.uptime()
	}
	m.compare(m.uptime())
	return m.state.Load(), m.uptime()
}

// Now returns cluster time. Before the first Sync it is an estimate from the log and the local clock.
func (m *Monitor) Now() time.Time {
	s, at := m.current()
	now := s.Now(at)
	if !s.Compared() {
		now = s.Calendar().Resume(now, token.InstantOf(m.cfg.Now()))
	}
	return max(now, token.Instant(m.stamp.Load())).Time()
}

// RealNow returns real time. Before the first Sync it is the local clock.
func (m *Monitor) RealNow() time.Time {
	if s, at := m.current(); s.Compared() {
		return s.RealNow(at).Time()
	}
	return m.cfg.Now()
}

// Calendar translates between Now and RealNow.
func (m *Monitor) Calendar() token.Calendar {
	s := m.state.Load()
	if !s.Compared() {
		now := token.InstantOf(m.Now())
		if offset := now.Sub(token.InstantOf(m.cfg.Now())); offset > token.ClockTolerance {
			return s.Calendar().With(token.Era{From: token.Instant(m.stamp.Load()), Offset: offset})
		}
	}
	return s.Calendar()
}

// Stamp returns the time for a new entry. ok is false before the first Sync.
func (m *Monitor) Stamp() (at token.Instant, ok bool) {
	s, uptime := m.current()
	return max(s.Now(uptime), token.Instant(m.stamp.Load())), s.Compared()
}

// Clock returns the node's present knowledge of cluster time.
func (m *Monitor) Clock() clustertime.Clock { return m.state.Load().Clock }

// Report returns this node's cluster time in the form that it sends to the other nodes.
func (m *Monitor) Report() clustertime.Report { return m.Clock().Report(m.uptime()) }

// Changed returns a channel for a single receiver. It signals that cluster time may have leapt, or
// that an era has begun.
func (m *Monitor) Changed() <-chan struct{} { return m.changed }

// Follow takes note of the time and the calendar of the local replica. It does not block for long.
func (m *Monitor) Follow(log clustertime.Log) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stamp.Store(int64(log.Stamp))
	s := m.state.Load()
	if next, changed := s.Follow(m.uptime(), log); changed {
		m.state.Store(&state{Clock: next, own: s.own, stale: true})
		if s.Compared() {
			m.Wake()
		}
	}
}

// Wake makes Run compare the clocks now. It never blocks.
func (m *Monitor) Wake() { signal(m.wake) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// ServeWake handles the notice of a peer that has started, or whose clock was set.
func (m *Monitor) ServeWake(context.Context, []byte) ([]byte, error) {
	m.Wake()
	return nil, nil
}

var errTooFewClocks = errors.New("neither the leader nor a majority of the voters has told this node the time")

// Sync returns when Now is accurate enough to decide deadlines. The caller has applied the
// committed log. Sync asks the voters only after the start of the node, after a step of its clock,
// and after the log has changed its Clock.
func (m *Monitor) Sync(ctx context.Context) error {
	if m.inSync() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.RequestTimeout)
	defer cancel()
	select {
	case m.round <- struct{}{}:
		defer m.round.Release()
	case <-ctx.Done():
		return ctx.Err()
	}
	if m.inSync() {
		return nil
	}
	for !m.runRound(ctx, true) {
		task.Sleep(ctx, retryInterval)
		if ctx.Err() != nil {
			return errTooFewClocks
		}
	}
	return nil
}

func (m *Monitor) inSync() bool {
	s := m.state.Load()
	return s.Compared() && !s.stale && !m.stepped(s, m.uptime())
}

// roundIsDue reports whether Run must compare the clocks. last is the start of its previous round.
func (m *Monitor) roundIsDue(last time.Time) bool {
	return time.Since(last) >= agreedInterval || !m.inSync() || !m.allRight()
}

// Run compares the clocks until the node closes.
func (m *Monitor) Run() {
	var last time.Time
	woken := true
	for {
		if woken || m.roundIsDue(last) {
			select {
			case m.round <- struct{}{}:
			case <-m.cfg.Tasks.Done():
				return
			}
			last = time.Now()
			decide := m.state.Load().Compared() // the first decision is left to Sync
			m.runRound(m.cfg.Tasks.Context(), decide)
			m.round.Release()
		}
		m.logWarning()
		select {
		case <-task.Tick(checkInterval):
			woken = false
		case <-m.wake:
			woken = true
		case <-m.cfg.Tasks.Done():
			return
		}
	}
}
