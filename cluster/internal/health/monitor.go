// Package health finds the faults that a node sees only over time, or by comparing itself with the
// other voters. fsm.ClusterStatus.Health combines them with the rest of the node's status.
//
// Contract: a healthy node sends no messages. An ordinary election, a short stall and slowness that all
// nodes share are no faults. Every fault ends without a request, because load balancers send none to an
// unhealthy node.
package health

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

const (
	// idleInterval is the time between two examinations. It shares its wake-ups with other loops.
	idleInterval = time.Second
	// troubleInterval replaces idleInterval while something seems wrong.
	troubleInterval = 250 * time.Millisecond
	// maxStep limits how much the time between two examinations adds to the duration of a symptom. A stall
	// of the process thus proves nothing.
	maxStep = time.Second
	// recheckWait is how long a request waits for the news that the quorum has returned.
	recheckWait = 100 * time.Millisecond
	// recoveryGap is the time within which the disks of a shared fault are expected to follow the first that
	// has recovered.
	recoveryGap = 2 * time.Second
)

// Config holds the dependencies of a Monitor. All fields are required.
type Config struct {
	Logger hclog.Logger
	Tasks  *task.Group
	// Local is called by one goroutine at a time.
	Local func() Local
	// Fetch returns the report of a member, or fails within a deadline of its own.
	Fetch func(ctx context.Context, id, addr string) (nodeinfo.Info, error)
	// LeaderChanged returns a channel that is closed at the next change of the leader.
	LeaderChanged func() <-chan struct{}
	// Scale applies the performance multiplier.
	Scale func(time.Duration) time.Duration
}

// Verdict is the result of an examination.
type Verdict struct {
	// Fault is the reason to refuse new requests, if there is one and the node shares no fault of the disks.
	Fault fsm.HealthProblem
	// Stranded means that Fault also ends the requests that wait for the leader.
	Stranded bool
	// Tolerated is a problem for which the node refuses no request: a want of processor time, or a slow disk
	// with which it has yet to serve some.
	Tolerated fsm.HealthProblem
	// Health is the node's health at the time of the examination, for its report to the other members.
	Health fsm.HealthProblem
	// CommonOutage and NeededVoter are those of fsm.ClusterStatus.
	CommonOutage, NeededVoter bool
	// ProcessorWait is that of Local.Processors, for the report to the other members.
	ProcessorWait time.Duration

	troubled bool
	void     <-chan struct{} // closed when a new leader has ended Fault; may be nil
}

// Monitor examines a node periodically. It is safe for concurrent use.
type Monitor struct {
	cfg          Config
	examinations *task.Coalescer // of examine
	verdict      atomic.Pointer[Verdict]
	sharedAt     atomic.Pointer[time.Time] // the last examination that found a shared fault of the disks

	// Only examine uses these fields.
	previous   Local
	examinedAt time.Time
	symptom    symptom
	lasted     time.Duration // of symptom
	probation  probation
	starved    bool
}

// NewMonitor returns a Monitor that has found no fault.
func NewMonitor(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg}
	m.examinations = task.NewCoalescer(cfg.Tasks, func(time.Time) (uint64, error) { m.examine(); return 0, nil })
	m.verdict.Store(&Verdict{})
	return m
}

// Run examines the node until it closes.
func (m *Monitor) Run() {
	for {
		changed, interval := m.cfg.LeaderChanged(), idleInterval
		if _, err := m.examinations.Get(m.cfg.Tasks.Context()); err != nil {
			return
		}
		if m.verdict.Load().troubled {
			interval = troubleInterval
		}
		select {
		case <-task.Tick(interval):
		case <-changed:
		case <-m.cfg.Tasks.Done():
			return
		}
	}
}

// Verdict returns the result of the last examination. It never waits.
func (m *Monitor) Verdict() Verdict {
	v := *m.verdict.Load()
	select {
	case <-v.void:
		v.Fault, v.Stranded = fsm.HealthProblem{}, false
	default:
	}
	return v
}

// SharesDiskFault reports whether so many disks stall or fail that the others are no quorum. A refusal would
// then send a client to no better node. It never waits.
func (m *Monitor) SharesDiskFault() bool { return m.SharedDiskFaultWithin(recoveryGap) }

// SharedDiskFaultWithin reports whether there was such a fault within the last d.
func (m *Monitor) SharedDiskFaultWithin(d time.Duration) bool {
	at := m.sharedAt.Load()
	return at != nil && time.Since(*at) < d
}

// Refusal returns the fault for which a new request is refused, if any. A node without a quorum looks
// again first, so that a request that follows the start of the missing voters waits for their election.
func (m *Monitor) Refusal(ctx context.Context) fsm.HealthProblem {
	if v := m.Verdict(); v.Fault.Cause != fsm.CauseNoQuorum || v.Stranded {
		return v.Fault
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Scale(recheckWait))
	defer cancel()
	_, _ = m.examinations.Get(ctx) // after an error, the last verdict stands
	return m.Verdict().Fault
}

// examine publishes a new verdict.
func (m *Monitor) examine() {
	changed := m.cfg.LeaderChanged()
	o := observation{Local: m.cfg.Local()}
	o.wasSlow = m.symptom.problem.Cause == fsm.CauseDiskSlow || m.probation.problem.Exists()
	o.problem = o.Status.Health(time.Now())
	v := &Verdict{
		Health: o.problem, ProcessorWait: o.Processors.Wait,
		troubled: o.seemsTroubled(&m.previous, m.symptom, m.starved),
	}
	var found symptom
	if v.troubled {
		o.voters = m.askVoters(&o.Status)
		found = o.diagnose()
		if o.sharesDiskFault() {
			m.sharedAt.Store(new(time.Now()))
		}
	}
	if m.hasLasted(found) {
		v.Fault, v.Stranded, v.Health = found.problem, found.stranded, cmp.Or(o.Status.Fault, found.problem)
		// Voters with full disks can still elect leaders, which does not help.
		if o.Status.Leader.ID == "" && !v.Stranded || v.Fault.Cause == fsm.CauseCutOff {
			v.void = changed
		}
	}
	if unproven := m.probation.update(v.Fault, &o, &m.previous); !v.Health.Exists() {
		v.Tolerated, v.Health = unproven, unproven
	}
	m.starved = m.starved && o.Processors.areScarce() || o.beginsToStarve()
	// It also replaces the plain "behind", so that a lucky read does not end that before the next examination.
	if m.starved && (!v.Health.Exists() || v.Health.Cause == starvation.Cause) {
		v.Tolerated, v.Health = starvation, starvation
	}
	// A rolling update must wait for a node that starts, whatever the state of the others is.
	v.CommonOutage = v.troubled && v.Health.Exists() && o.problem.Cause != fsm.CauseStarting && o.isCommonOutage()
	v.NeededVoter = v.Health.Exists() && o.isNeededVoter(v.Health.Cause)
	m.previous = o.Local
	m.logChange(m.verdict.Swap(v).Health, v.Health)
}

// seemsTroubled reports whether a member has a reason to ask the other voters.
func (o *observation) seemsTroubled(previous *Local, last symptom, starved bool) bool {
	st := &o.Status
	stuck := st.Committed == previous.Status.Committed && st.Committed < previous.LastIndex
	// A follower that has not received the entry learns of stalled disks only through its own writes.
	stuck = stuck || o.OverdueWrites != previous.OverdueWrites || last.problem.Cause == fsm.CauseNoQuorum
	return st.Initialized && !st.IsRemoved() && st.Fault.Cause != fsm.CauseDuplicate &&
		(o.problem.Exists() || st.Leader.ID == "" || st.StateAge > overdueAge || o.slowness() > 0 || stuck || starved)
}

// askVoters returns the reports of the other voters that answer.
func (m *Monitor) askVoters(st *fsm.ClusterStatus) []nodeinfo.Info {
	reports := make([]nodeinfo.Info, len(st.Servers))
	var calls sync.WaitGroup
	for i, s := range st.Servers {
		if !s.Voter || s.ID == st.NodeID {
			continue
		}
		calls.Go(func() {
			if in, err := m.cfg.Fetch(m.cfg.Tasks.Context(), s.ID, s.Address); err == nil {
				reports[i] = in
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(reports, func(in nodeinfo.Info) bool { return in.Member.ID == "" })
}

// hasLasted records the symptom of an examination, and reports whether it has outlasted its patience.
func (m *Monitor) hasLasted(s symptom) bool {
	now := time.Now()
	if m.lasted += min(now.Sub(m.examinedAt), maxStep); !s.continues(m.symptom) {
		m.lasted = 0
	}
	m.symptom, m.examinedAt = s, now
	return s.problem.Exists() && m.lasted >= m.cfg.Scale(s.patience)
}

// logChange omits the steps of an ordinary start.
func (m *Monitor) logChange(from, to fsm.HealthProblem) {
	notable := func(p fsm.HealthProblem) bool {
		return p.Exists() && p.Cause != fsm.CauseStarting && p.Cause != fsm.CauseUninitialized &&
			p.Cause != fsm.CauseRemoved // a joining node replays configurations that lack it
	}
	switch {
	case notable(to) && (to.Cause != from.Cause || to == starvation && from != to):
		m.cfg.Logger.Warn("this node cannot serve", "cause", to.Cause, "reason", to.Reason)
	case notable(from) && !to.Exists():
		m.cfg.Logger.Info("this node serves again")
	}
}
