package clockskew

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm/token"
)

// retryInterval is how long Sync pauses after a round with too few answers.
const retryInterval = 100 * time.Millisecond

// sample is the outcome of the last request to a member. Its clock readings are converted to what
// the member's clocks would have read at uptime 0 of this node.
type sample struct {
	clustertime.Reading
	asked    clustertime.Uptime
	answered bool
	leads    bool
	old      bool // the voter's release has no cluster time
}

// runRound asks the other members for their time. If decide is set, it then updates cluster time and
// reports whether it could. The caller holds m.round.
func (m *Monitor) runRound(ctx context.Context, decide bool) bool {
	begin := m.uptime()
	before := m.state.Load()
	announce := !before.Compared() || m.stepped(before, m.uptime())
	others := m.otherMembers()
	done := make(chan struct{}, len(others))
	for _, s := range others {
		started := m.cfg.Tasks.Go(func() {
			m.sample(s)
			done <- struct{}{}
		})
		if !started {
			return false
		}
	}
	for range others {
		if m.suffices(begin) {
			break
		}
		select {
		case <-done:
		case <-ctx.Done():
			return false
		}
	}
	if !decide || !m.compare(begin) {
		return false
	}
	if announce {
		m.wakePeers()
	}
	return true
}

func (m *Monitor) otherMembers() []raft.Server {
	servers := slices.Clone(m.cfg.Raft.Servers())
	return slices.DeleteFunc(servers, func(s raft.Server) bool { return string(s.ID) == m.cfg.Raft.ID() })
}

// sample asks one member for its time, and stores the outcome. An answer that arrives after its
// round has ended does not count for that round, but Skews still uses it.
func (m *Monitor) sample(member raft.Server) {
	s := sample{asked: m.uptime()}
	in, err := m.cfg.Info.Fetch(m.cfg.Tasks.Context(), string(member.ID), string(member.Address))
	received := time.Duration(m.uptime())
	if err == nil && in.Clock != 0 {
		s.answered = true
		s.leads = in.Leads()
		s.old = in.Time == nil
		// The member is taken to have read its clock in the middle of the round trip.
		s.Error = (received - time.Duration(s.asked)) / 2
		s.Wall = token.Instant(in.Clock).Add(s.Error - received)
		if in.Time != nil && in.Time.Now != 0 {
			s.Report = *in.Time
			s.Report.Now = s.Report.Now.Add(-received)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.asked >= m.samples[member.ID].asked {
		m.samples[member.ID] = s
	}
}

// answers describes the voters that have answered since some uptime.
type answers struct {
	clustertime.Round
	at        clustertime.Uptime
	hasLeader bool // the leader is another node, and has answered
}

// answersSince returns the samples of the voters that were asked since begin and have answered, and
// the reports of the non-voters. It advances their times to the present. The caller holds m.mu.
func (m *Monitor) answersSince(begin clustertime.Uptime) answers {
	own := m.readOwn()
	a := answers{at: m.uptime()}
	elapsed := time.Duration(a.at)
	a.Limit = m.cfg.Limit
	a.Own = own.Add(elapsed)
	voters := 0
	for _, server := range m.cfg.Raft.Servers() {
		s := m.samples[server.ID]
		s.Wall = s.Wall.Add(elapsed)
		if s.Report != (clustertime.Report{}) {
			s.Report.Now = s.Report.Now.Add(elapsed)
		}
		if server.Suffrage != raft.Voter {
			// The report may be from an earlier round, since most rounds do not wait for non-voters.
			a.NonVoters = append(a.NonVoters, s.Report)
			continue
		}
		voters++
		switch {
		case string(server.ID) == m.cfg.Raft.ID():
			a.Readings = append(a.Readings, clustertime.Reading{Wall: a.Own})
		case s.answered && s.asked >= begin:
			a.Readings = append(a.Readings, s.Reading)
			a.hasLeader = a.hasLeader || s.leads
			if s.leads && s.old {
				a.OldLeaderStamp = token.Instant(m.stamp.Load())
			}
		}
	}
	a.Quorum = voters/2 + 1
	return a
}

// suffices reports whether a round can end without the remaining answers. It must wait until the
// clocks of a majority agree. It must also wait for a leader of an earlier release, and until one
// node knows the time: a missing member may be the only one that has kept running.
func (m *Monitor) suffices(begin clustertime.Uptime) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.answersSince(begin)
	for _, s := range m.samples {
		if s.old && s.leads && !a.hasLeader {
			return false
		}
	}
	if !a.Agrees() {
		return false
	}
	knowsTime := func(r clustertime.Reading) bool { return r.Report.Known }
	return m.Report().Known || slices.ContainsFunc(a.Readings, knowsTime)
}

// compare updates cluster time with the answers since begin, and reports whether it could. The
// first comparison needs the answer of the leader or of a majority. Without them, a node that
// starts in a healthy cluster would take the time of the last log entry for the present.
func (m *Monitor) compare(begin clustertime.Uptime) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.answersSince(begin)
	before := m.state.Load()
	if !before.Compared() && !a.hasLeader && len(a.Readings) < a.Quorum {
		return false
	}
	after := before.Compare(a.at, a.Round)
	m.state.Store(&state{Clock: after, own: a.Own.Add(-time.Duration(a.at))})
	leap := after.Now(a.at).Sub(before.Now(a.at))
	step := after.RealNow(a.at).Sub(before.RealNow(a.at))
	if _, unlogged := after.UnloggedEra(); unlogged || leap > token.ClockTolerance {
		signal(m.changed)
	}
	if before.Compared() && a.OldLeaderStamp == 0 && step.Abs() > m.cfg.Limit {
		m.cfg.Logger.Warn("the clocks of the voters were set", "by", step.Round(time.Second),
			"deadlines_advanced_by", leap.Round(time.Second))
	}
	return true
}

// wakePeers makes all members compare the clocks. Earlier releases refuse the call.
func (m *Monitor) wakePeers() {
	for _, s := range m.otherMembers() {
		m.cfg.Tasks.Go(func() {
			// A member that misses the call compares the clocks in its next regular round.
			_, _ = m.cfg.RPC.Call(m.cfg.Tasks.Context(), s, rpc.CallCompareClocks, nil)
		})
	}
}
