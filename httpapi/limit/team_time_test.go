package limit

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

// In these tests, a timer advances the clock of the bubble, and stands for computing.

// newBusyTeams returns the limiter of a node whose two processors never rest.
func newBusyTeams() *Teams {
	teams, start := NewTeams(2, time.Minute), time.Now()
	teams.processTime = func() time.Duration { return 2 * time.Since(start) }
	return teams
}

// takeTurn retries like a client, and returns the time until the team has got a turn.
func takeTurn(t *testing.T, teams *Teams, team NamespaceRate) (*Meter, time.Duration) {
	for start := time.Now(); ; {
		if m, err := teams.TakeTurn(t.Context(), team, TokenTraffic, ""); err == nil {
			return m, time.Since(start)
		}
	}
}

func TestNextRequestOfATeamWaitsForItsShare(t *testing.T) {
	compute := func(*Meter) { <-time.After(time.Second) }
	for name, c := range map[string]struct {
		rate    int64
		frozen  bool
		request func(*Meter)
		want    time.Duration // a second of work takes six, of which one has passed and two are the burst
	}{
		"work counts":                      {rate: 1000, request: compute, want: 3 * time.Second},
		"long work counts in full":         {rate: 1000, request: func(*Meter) { <-time.After(time.Minute) }, want: 298 * time.Second},
		"a higher rate has a larger share": {rate: 6000, request: compute},
		"a frozen node costs nothing":      {rate: 1000, frozen: true, request: compute},
		"work after a wait counts": {rate: 1000, want: 3 * time.Second, request: func(m *Meter) {
			m.Pause()
			m.Resume()
			<-time.After(time.Second)
		}},
		"of a driver's minute, only its second of processor time counts": {rate: 1000, want: 3 * time.Second, request: func(m *Meter) {
			var cpu time.Duration
			m.lane.teams.threadTime = func() time.Duration { return cpu }
			timeline := phase.NewTimeline(t.Context())
			timeline.SetMeter(m)
			defer timeline.Begin(phase.Outside).End()
			defer timeline.Begin(phase.Outside).End()
			<-time.After(time.Minute)
			cpu = time.Second
		}},
		"nested waits cost nothing": {rate: 1000, request: func(m *Meter) {
			m.Pause()
			m.Pause()
			m.Resume()
			<-time.After(time.Minute)
			m.Resume()
		}},
		"a wait may outlast its request": {rate: 1000, request: func(m *Meter) {
			m.Pause()
			m.Stop()
			m.Resume()
			<-time.After(time.Minute)
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			teams, team := newBusyTeams(), NamespaceRate{"team", c.rate}
			if c.frozen {
				teams.processTime = func() time.Duration { return 0 }
			}
			m, _ := takeTurn(t, teams, team)
			c.request(m)
			m.Stop()
			if _, got := takeTurn(t, teams, NamespaceRate{"other", 1000}); got != 0 {
				t.Errorf("%s: another team has waited for %v", name, got)
			}
			part, _ := teams.TakePromptTurn(t.Context(), team, TokenTraffic, "")
			if part.Stop(); (part == nil) != (c.want > 0) {
				t.Errorf("%s: got the meter %v for a request that must not wait", name, part)
			}
			if _, got := takeTurn(t, teams, team); got != c.want {
				t.Errorf("%s: the next request has waited for %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestRequestsThatResumeTogetherCountForTheProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		teams, team := newBusyTeams(), NamespaceRate{"team", 1000}
		meters := make([]*Meter, 100)
		for i := range meters {
			meters[i], _ = takeTurn(t, teams, team)
			meters[i].Pause()
		}
		for _, m := range meters {
			m.Resume()
		}
		<-time.After(time.Second)
		for _, m := range meters {
			m.Stop()
		}
		if _, got := takeTurn(t, teams, team); got != 9*time.Second {
			t.Errorf("the next request has waited for %v, want 9s after a second on two processors", got)
		}
	})
}

func TestReadsThatWakeTogetherTakeTurnsAndRefuseNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		teams, team := newBusyTeams(), NamespaceRate{"team", 1000}
		var computing atomic.Int32
		var all sync.WaitGroup
		compute := func(m *Meter, err error) {
			defer m.Stop()
			defer computing.Add(-1)
			if n := computing.Add(1); n != 1 || err != nil {
				t.Errorf("got %d requests at once and %v, want 1", n, err)
			}
			<-time.After(time.Microsecond)
		}
		for range 2 * maxWaitingWork {
			all.Go(func() { compute(teams.TakeNextTurn(t.Context(), team, TokenTraffic)) })
		}
		synctest.Wait()
		compute(teams.TakeTurn(t.Context(), team, TokenTraffic, ""))
		all.Wait()
	})
}

func TestPartNeedsAFreeSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		teams, team := newBusyTeams(), NamespaceRate{"team", 1000}
		costly, _ := takeTurn(t, teams, team)
		defer costly.Stop()
		// Half a second uses up the burst, although the costly request has not ended.
		for i, want := range []time.Duration{maxPartWait, maxPartWait, maxPartWait, maxPartWait, maxPartWait, 0} {
			start := time.Now()
			if _, err := teams.TakePromptTurn(t.Context(), team, TokenTraffic, ""); err == nil || time.Since(start) != want {
				t.Errorf("part %d: got %v after %v, want a refusal after %v", i, err, time.Since(start), want)
			}
		}
	})
}
