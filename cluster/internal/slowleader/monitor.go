// Package slowleader makes a leader hand over if its disk, processor or network is much slower than
// those of its followers, or if a follower reaches a voter that the leader cannot reach.
//
// The leader watches for symptoms that it can see without extra messages: delays of its own writes,
// of its timers, and of the answers to its heartbeats. A symptom starts a survey, in which each
// voter measures a disk sync and its round trips to the others. The leader hands over if the
// surveys keep finding a much faster majority without it for more than a second. A round trip that
// is steadily long is due to distance, and is not a symptom. A wrong verdict costs an election but
// never safety.
package slowleader

import (
	"context"
	"iter"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// persistence is for how long a leader must be slow before it hands over.
	persistence = time.Second
	// checkInterval is the mean time between two checks for symptoms, until activeFor has passed
	// without a request. The checks of an idle leader share the wake-ups of its heartbeats.
	checkInterval     = 100 * time.Millisecond
	activeFor         = time.Second
	idleCheckInterval = 2 * localraft.IdleHeartbeatInterval
	// If the followers are slow too, the next survey waits for pauseFactor times the cost of their
	// writes, and at most for maxPause.
	pauseFactor = 20
	maxPause    = 2 * time.Second
)

// Config holds the dependencies of a Monitor. All fields are required.
type Config struct {
	Logger hclog.Logger
	Raft   *localraft.Handle
	RPC    *rpc.Transport
	Info   *nodeinfo.Client
	// HeartbeatDelay returns how long a follower has recently taken to answer.
	HeartbeatDelay func(raft.ServerID) time.Duration
	// CutOff reports whether a follower has said that it cannot reach this leader.
	CutOff func(raft.ServerID) bool
	// Eligible reports whether this node may lead.
	Eligible func() bool
	// Campaign starts an election at once, unless term has passed.
	Campaign func(ctx context.Context, term uint64)
	// HandOver transfers the leadership.
	HandOver func(ctx context.Context, to raft.ServerID) error
}

// Monitor judges this node while it leads, and answers the surveys of other leaders.
type Monitor struct {
	cfg      Config
	rest     atomic.Pointer[rest]
	takeover sync.Mutex // orders the two calls of ServeTakeOver that one CallTwice causes
}

// New returns a Monitor.
func New(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg}
	m.rest.Store(new(rest))
	return m
}

// Lead watches this leader until it has handed over or ctx ends.
func (m *Monitor) Lead(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var searching, surveying atomic.Bool
	startOnce := func(running *atomic.Bool, check func(context.Context)) {
		if !running.Swap(true) {
			checks.Go(func() {
				check(ctx)
				running.Store(false)
			})
		}
	}
	for symptom := range m.symptoms(ctx) {
		if _, err := m.cfg.Raft.Leading(); err != nil { // a stalled Raft does not end ctx after a step-down
			return
		}
		// A survey can wait seconds for a voter behind a cut link, so neither check waits for the other.
		if silent, _ := m.silentVoters(); len(silent) > 0 {
			startOnce(&searching, m.bypassCutLink)
		}
		if m.worthASurvey(symptom) {
			startOnce(&surveying, m.handOverIfSlow)
		}
	}
}

// handOverIfSlow surveys the voters. It pauses if this leader is fast enough.
func (m *Monitor) handOverIfSlow(ctx context.Context) {
	start := time.Now()
	v, slow := confirm(ctx, m.cfg.Raft.Scale(persistence), m.cfg.Raft.Scale(minCost), m.survey)
	if !slow {
		// Surveys that have waited for a lost report until their timeout need no further pause.
		if time.Since(start) < m.cfg.Raft.Scale(surveyTimeout) {
			task.Sleep(ctx, pauseFactor*min(v.their, maxPause/pauseFactor))
		}
		return
	}
	m.handOver(ctx, v.successor, "this leader is much slower than its followers and hands over: "+
		"check its disk, processor and network", "write_here", v.own, "write_there", v.their)
}

// handOver logs the reason and transfers the leadership.
func (m *Monitor) handOver(ctx context.Context, to raft.ServerID, reason string, details ...any) {
	if _, err := m.cfg.Raft.Leading(); err != nil || ctx.Err() != nil {
		return
	}
	m.cfg.Logger.Warn(reason, append([]any{"to", to}, details...)...)
	if err := m.cfg.HandOver(ctx, to); err != nil {
		m.cfg.Logger.Warn("failed to hand over", "error", err)
		return
	}
	next := m.rest.Load().next(time.Now())
	m.rest.Store(&next)
}

// symptoms yields the longest delay of the disk or of a timer at each check. It skips the checks of
// an idle leader, unless the leader is idle because its followers cannot reach it.
func (m *Monitor) symptoms(ctx context.Context) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		active := time.Now() // when the last request was noticed
		index := m.cfg.Raft.LastIndex()
		requested := false // a request was noticed within activeFor
		for {
			start := time.Now()
			// The pause is random. A fixed one could keep step with the period of a CPU quota, and never
			// coincide with the times in which the process is throttled.
			pause := checkInterval/2 + rand.N(checkInterval)
			if time.Since(active) > activeFor {
				requested = false
				pause = task.UntilTick(idleCheckInterval)
			}
			task.Sleep(ctx, pause)
			if ctx.Err() != nil {
				return
			}
			slept := time.Since(start)
			disk := m.cfg.Raft.Store().Latency(time.Now())
			last := m.cfg.Raft.LastIndex()
			// On average, a timer is late by half of a stall of the process, so its delay is doubled.
			symptom := max(disk.Pending, 2*(slept-pause))
			if disk.Age < slept {
				symptom = max(symptom, disk.Last)
			}
			if m.cfg.Raft.TakeReadMark() || last != index || disk.Pending > 0 {
				requested = true
				active = time.Now()
				index = last
			}
			if !requested && !m.isUnreachable() {
				continue
			}
			if !yield(symptom) {
				return
			}
		}
	}
}

// isUnreachable reports whether every majority includes a follower that cannot reach this leader.
func (m *Monitor) isUnreachable() bool {
	others, need := m.cfg.Raft.OtherVoters()
	reaching := 0
	for _, s := range others {
		if !m.cfg.CutOff(s.ID) {
			reaching++
		}
	}
	return reaching < need
}

// worthASurvey reports whether the leader should survey the voters: a local symptom or the delay of
// the heartbeats reaches minCost, or this leader is unreachable.
func (m *Monitor) worthASurvey(symptom time.Duration) bool {
	others, need := m.cfg.Raft.OtherVoters()
	if len(others) <= need { // every majority includes this node
		return false
	}
	delays := make([]time.Duration, len(others))
	for i, s := range others {
		delays[i] = m.cfg.HeartbeatDelay(s.ID) - m.distance(s)
	}
	delay := max(symptom, slowestOfMajority(delays, need))
	return delay >= m.cfg.Raft.Scale(minCost) || m.isUnreachable()
}
