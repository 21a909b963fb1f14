package slowleader

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// window is for how long a voter measures, and pingPause the time between two of its pings.
	window    = 350 * time.Millisecond
	pingPause = 2 * time.Millisecond
	// surveyTimeout is how long the leader waits for reports.
	surveyTimeout = 3 * time.Second
	// unreachableTrip is the round trip that a voter reports for a leader that runs, but that it
	// cannot dial. No write gets through, so the value is high enough to make the leader hand over
	// even to a voter that is distant, busy or resting.
	unreachableTrip = slowFactor * surveyTimeout
)

// report is a follower's answer to rpc.CallSurvey. The JSON names are part of the wire format.
type report struct {
	Sync       time.Duration                   `json:"sync"`
	RoundTrips map[raft.ServerID]time.Duration `json:"round_trips"` // to the voters that it reaches
	LastIndex  uint64                          `json:"last"`
	Eligible   bool                            `json:"eligible"`
	Resting    bool                            `json:"resting"`
}

// survey lets all voters measure at the same time. It returns as soon as the reports show that this
// leader is slow, so it does not wait for a follower that is slow too.
func (m *Monitor) survey(ctx context.Context) verdict {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Raft.Scale(surveyTimeout))
	defer cancel()
	others, need := m.cfg.Raft.OtherVoters()
	s := survey{
		leader: raft.ServerID(m.cfg.Raft.ID()), committed: m.cfg.Raft.CommitIndex(), need: need,
		reports: map[raft.ServerID]report{}, distances: map[raft.ServerID]time.Duration{},
	}
	reports := make([]report, len(others))
	answered := make(chan int, len(others))
	for i, server := range others {
		asking.Go(func() {
			reports[i] = m.fetchReport(ctx, server)
			answered <- i
		})
	}
	own, stop := context.WithTimeout(ctx, m.cfg.Raft.Scale(window))
	defer stop()
	s.sync, _ = m.measureDisk(own) // the estimate for an unfinished sync is enough
	for range others {
		i := <-answered
		s.distances[others[i].ID] = m.distance(others[i])
		s.reports[others[i].ID] = reports[i]
		if s.judge().leaderIsSlow(m.cfg.Raft.Scale(minCost)) {
			break
		}
	}
	m.cfg.Logger.Debug("surveyed the voters", "sync", s.sync, "reports", s.reports)
	return s.judge()
}

// distance returns the steady round trip to s. It returns 0 for a round trip that exceeds window,
// which counts as a fault of the network and not as distance.
func (m *Monitor) distance(s raft.Server) time.Duration {
	if d := m.cfg.RPC.Distance(s); d <= m.cfg.Raft.Scale(window) {
		return d
	}
	return 0
}

// fetchReport asks a voter for its report. If the call fails, it returns an empty report, which
// counts for nothing. Earlier releases refuse the call.
func (m *Monitor) fetchReport(ctx context.Context, s raft.Server) (r report) {
	out, err := m.cfg.RPC.CallTwice(ctx, s, rpc.CallSurvey, nil)
	if err != nil || json.Unmarshal(out, &r) != nil {
		return report{}
	}
	return r
}

func (m *Monitor) ping(ctx context.Context, s raft.Server) error {
	_, err := m.cfg.RPC.Call(ctx, s, rpc.CallTerm, nil)
	return err
}

// ServeSurvey answers rpc.CallSurvey.
func (m *Monitor) ServeSurvey(ctx context.Context, _ []byte) ([]byte, error) {
	if m.cfg.Raft.Get() == nil {
		return nil, rpc.RefusedError("this node is not in a cluster")
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Raft.Scale(surveyTimeout))
	defer cancel()
	r := report{RoundTrips: map[raft.ServerID]time.Duration{}}
	var pinging sync.WaitGroup
	var mu sync.Mutex
	others, _ := m.cfg.Raft.OtherVoters()
	for _, s := range others {
		pinging.Go(func() {
			trip, err := measureRoundTrip(ctx, m.cfg.Raft.Scale(window), func(ctx context.Context) error {
				return m.ping(ctx, s)
			})
			if err != nil && string(s.ID) == rpc.CallerOf(ctx) {
				trip, err = m.cfg.Raft.Scale(unreachableTrip), nil
			}
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				r.RoundTrips[s.ID] = trip
			}
		})
	}
	took, err := m.measureDisk(ctx)
	pinging.Wait()
	if err != nil {
		return nil, err
	}
	r.Sync = took
	r.LastIndex = m.cfg.Raft.LastIndex()
	r.Eligible = m.cfg.Eligible()
	r.Resting = time.Now().Before(m.rest.Load().until)
	return json.Marshal(r)
}

// measureDisk returns the duration of a sync during one window. It makes a sync of its own, because
// a follower of a stalled leader has nothing to write.
func (m *Monitor) measureDisk(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	store := m.cfg.Raft.Store()
	took, err := store.ProbeSync(ctx)
	task.Sleep(ctx, m.cfg.Raft.Scale(window)-time.Since(start))
	l := store.Latency(time.Now())
	if l.Age+l.Last < time.Since(start) { // the last write of the log began within the window
		took = max(took, l.Last)
	}
	return max(took, l.Pending), err
}

// measureRoundTrip pings for the given period, and returns the mean round trip. Each ping is
// weighted by its share of the period, because a lost packet or a stall delays only one ping, but
// would delay all requests that arrive meanwhile.
func measureRoundTrip(
	ctx context.Context, period time.Duration, ping func(context.Context) error,
) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	start := time.Now()
	squares := 0.0
	for {
		sent := time.Now()
		if err := ping(ctx); err != nil && ctx.Err() == nil {
			return 0, err
		}
		took := float64(time.Since(sent))
		squares += took * took
		task.Sleep(ctx, pingPause)
		if ctx.Err() != nil {
			elapsed := max(period, time.Since(start))
			return time.Duration(squares / float64(elapsed)), nil
		}
	}
}
