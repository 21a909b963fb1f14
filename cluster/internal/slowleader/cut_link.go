package slowleader

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/task"
)

// maxLinkPause is the longest time between two searches for a voter that reaches a silent one.
const maxLinkPause = 10 * time.Second

// silentVoters returns the voters that have answered no heartbeat for a while, and the shortest silence.
func (m *Monitor) silentVoters() (silent []raft.Server, shortest time.Duration) {
	others, _ := m.cfg.Raft.OtherVoters()
	for _, s := range others {
		if d := m.cfg.HeartbeatDelay(s.ID); d >= m.cfg.Raft.Scale(persistence) {
			silent = append(silent, s)
			if len(silent) == 1 || d < shortest {
				shortest = d
			}
		}
	}
	return silent, shortest
}

// bypassCutLink hands over if another voter reaches more voters than this leader. It then pauses,
// which delays the next search. The longer the voters have been silent, the longer is the pause,
// because most silent voters are simply down.
func (m *Monitor) bypassCutLink(ctx context.Context) {
	silent, silence := m.silentVoters()
	if len(silent) == 0 {
		return
	}
	to := m.surveyLinks(ctx, silent).betterConnected(m.cfg.Raft.Scale)
	if still, _ := m.silentVoters(); to != "" && slices.Equal(still, silent) {
		m.handOver(ctx, to, "this leader cannot reach a voter that another one reaches, and hands over: "+
			"check the network", "silent", silent)
	}
	task.Sleep(ctx, min(silence-m.cfg.Raft.Scale(persistence), maxLinkPause))
}

// linkSurvey says which voters the leader reaches, and which ones its followers reach.
type linkSurvey struct {
	reached   []raft.ServerID // the leader is the first
	sync      time.Duration   // of the leader
	unreached []raft.ServerID
	committed uint64 // when the survey began
	reports   map[raft.ServerID]report
}

// surveyLinks asks the voters that answer heartbeats for their reports. It pings the silent voters
// to test the link, because a stalled disk also makes heartbeats fail.
func (m *Monitor) surveyLinks(ctx context.Context, silent []raft.Server) linkSurvey {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Raft.Scale(2*window))
	defer cancel()
	pinging, stop := context.WithTimeout(ctx, m.cfg.Raft.Scale(window))
	defer stop()
	s := linkSurvey{
		reached: []raft.ServerID{raft.ServerID(m.cfg.Raft.ID())}, committed: m.cfg.Raft.CommitIndex(),
		sync: m.cfg.Raft.Store().Latency(time.Now()).Typical, reports: map[raft.ServerID]report{},
	}
	others, _ := m.cfg.Raft.OtherVoters()
	reports, failures := make([]report, len(others)), make([]error, len(others))
	var asking sync.WaitGroup
	for i, server := range others {
		if slices.Contains(silent, server) {
			asking.Go(func() { failures[i] = m.ping(pinging, server) })
		} else {
			asking.Go(func() { reports[i] = m.fetchReport(ctx, server) })
		}
	}
	asking.Wait()
	for i, server := range others {
		if failures[i] != nil {
			s.unreached = append(s.unreached, server.ID)
		} else {
			s.reached = append(s.reached, server.ID)
			s.reports[server.ID] = reports[i]
		}
	}
	return s
}

// betterConnected returns a voter that reaches all voters that the leader reaches and at least one
// more, or "". The voter's disk must not be much slower than the leader's. A link counts only if it
// is not much slower than the voter's link to the leader. A voter that loses packets on all its
// links thus causes no hand-over.
func (s linkSurvey) betterConnected(scale func(time.Duration) time.Duration) raft.ServerID {
	for _, id := range s.reached {
		r := s.reports[id]
		mayLead := r.Eligible && !r.Resting && r.LastIndex >= s.committed
		if !mayLead {
			continue
		}
		tripToLeader := r.RoundTrips[s.reached[0]]
		limit := max(scale(minCost), slowFactor*tripToLeader)
		limit = min(limit, scale(window/2)) // a ping without an answer counts as a whole window
		reaches := func(other raft.ServerID) bool {
			trip, ok := r.RoundTrips[other]
			return other == id || (ok && trip < limit)
		}
		misses := func(other raft.ServerID) bool { return !reaches(other) }
		fastDisk := r.Sync < max(scale(minCost), slowFactor*s.sync)
		reachesMore := slices.ContainsFunc(s.unreached, reaches) && !slices.ContainsFunc(s.reached, misses)
		if fastDisk && reachesMore {
			return id
		}
	}
	return ""
}
