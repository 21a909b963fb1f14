package limit

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/namespace"
)

// manualClock runs its timers inside advance.
type manualClock struct {
	now    time.Duration
	timers []*manualTimer
}

type manualTimer struct {
	at time.Duration
	f  func()
}

func (c *manualClock) Now() time.Duration { return c.now }

func (c *manualClock) AfterFunc(d time.Duration, f func()) func() bool {
	timer := &manualTimer{c.now + d, f}
	c.timers = append(c.timers, timer)
	return func() bool {
		before := len(c.timers)
		c.timers = slices.DeleteFunc(c.timers, func(t *manualTimer) bool { return t == timer })
		return len(c.timers) < before
	}
}

func (c *manualClock) advance(d time.Duration) {
	end := c.now + d
	for {
		slices.SortStableFunc(c.timers, func(a, b *manualTimer) int { return int(a.at - b.at) })
		if len(c.timers) == 0 || c.timers[0].at > end {
			c.now = end
			return
		}
		next := c.timers[0]
		c.now, c.timers = next.at, c.timers[1:]
		next.f()
	}
}

func newTestScheduler(processors int) (*Scheduler, *manualClock) {
	clock := new(manualClock)
	return NewScheduler(processors, clock), clock
}

var (
	root = NamespaceRate{}
	red  = NamespaceRate{"red", namespace.DefaultRate}
	blue = NamespaceRate{"blue", namespace.DefaultRate}
)

func jobOf(team NamespaceRate, holder byte, work engine.Work) Job {
	return Job{Work: work, Team: team, Holder: ClientID{holder}, Caller: ClientID{holder}}
}

// send takes the turns for n requests with that job.
func send(s *Scheduler, n int, job Job) (turns []*Turn) {
	for range n {
		s.NoteRequest(job.Team.ID, job.Caller)
		turns = append(turns, s.Take(job))
	}
	return turns
}

func isRunning(t *Turn) bool { return t.waiter == nil && !t.IsOver() }

func countRunning(turns []*Turn) (n int) {
	for _, t := range turns {
		if isRunning(t) {
			n++
		}
	}
	return n
}

func TestProcessorsOfABurst(t *testing.T) {
	for _, c := range []struct {
		name       string
		processors int
		burst      Job
		company    *Job
		want       int
	}{
		{"root alone", 8, jobOf(root, 1, engine.ShortWork), nil, 8},
		{"a team alone", 8, jobOf(red, 1, engine.ShortWork), nil, 8},
		{"the requests of a team alone", 8, jobOf(red, 1, engine.BriefWork), nil, 8},
		{"public work alone", 8, jobOf(root, 1, engine.PublicStatus), nil, 8},
		{"long work alone", 8, jobOf(red, 1, engine.LongWork), nil, 7},
		{"beside another holder", 8, jobOf(root, 1, engine.ShortWork), new(jobOf(root, 2, 0)), 7},
		{"beside another team", 8, jobOf(red, 1, engine.BriefWork), new(jobOf(blue, 2, 0)), 7},
		{"keys beside a holder of the same team", 8, jobOf(red, 1, engine.ShortWork), new(jobOf(red, 2, 0)), 7},
		{"requests beside a holder of the same team", 8, jobOf(red, 1, engine.BriefWork), new(jobOf(red, 2, 0)), 8},
		{"the only processor", 1, jobOf(red, 1, engine.LongWork), new(jobOf(blue, 2, 0)), 1},
	} {
		s, _ := newTestScheduler(c.processors)
		if c.company != nil {
			s.NoteRequest(c.company.Team.ID, c.company.Caller)
		}
		if got := countRunning(send(s, 20, c.burst)); got != c.want {
			t.Errorf("%s: got %d processors, want %d", c.name, got, c.want)
		}
	}
}

func TestCallerIsPresentForASecond(t *testing.T) {
	s, clock := newTestScheduler(4)
	s.NoteRequest(blue.ID, ClientID{2})
	burst := send(s, 20, jobOf(red, 1, engine.ShortWork))
	if clock.advance(time.Second - 1); countRunning(burst) != 3 {
		t.Errorf("within the second: got %d processors, want 3", countRunning(burst))
	}
	if clock.advance(1); countRunning(burst) != 4 {
		t.Errorf("after the second: got %d processors, want 4", countRunning(burst))
	}
	s.NoteRequest(blue.ID, ClientID{2})
	if burst[0].End(); countRunning(burst) != 3 {
		t.Errorf("after the next request: got %d processors, want 3", countRunning(burst))
	}
}

func TestJobsThatANewcomerWaitsFor(t *testing.T) {
	class := func(traffic Traffic, job Job) Job {
		job.Traffic = traffic
		return job
	}
	short, long := jobOf(root, 1, engine.ShortWork), jobOf(root, 1, engine.LongWork)
	for _, c := range []struct {
		name       string
		flood, job Job
		want       int
	}{
		{"another holder", short, jobOf(root, 2, engine.ShortWork), 3},
		{"another team", jobOf(red, 1, engine.ShortWork), jobOf(blue, 2, engine.ShortWork), 0},
		{"a login", short, class(StrangerTraffic, short), 0},
		{"a holder beside logins", class(StrangerTraffic, short), short, 0},
		{"a revocation", jobOf(red, 1, engine.BriefWork), class(RevocationTraffic, jobOf(red, 1, engine.BriefWork)), 0},
		{"sudo", long, class(SudoTraffic, long), 0},
		{"a rotation", long, class(BackgroundTraffic, long), 0},
		{"short work beside long work", long, short, 0},
		{"a request beside long work", jobOf(red, 1, engine.LongWork), jobOf(red, 1, engine.BriefWork), 0},
		{"a stored serial beside invented ones", jobOf(root, 1, engine.PublicGuess), jobOf(root, 1, engine.PublicStatus), 0},
	} {
		s, _ := newTestScheduler(2)
		flood := send(s, 100, c.flood)
		newcomer, ended := send(s, 1, c.job)[0], 0
		for ; !isRunning(newcomer); ended++ {
			flood[slices.IndexFunc(flood, isRunning)].End()
		}
		if ended != c.want {
			t.Errorf("%s: has waited for %d jobs, want %d", c.name, ended, c.want)
		}
	}
}

// compute lets clients repeat jobs of a millisecond for that long, and returns the number of jobs of each.
func compute(s *Scheduler, clock *manualClock, d time.Duration, clients int, jobs ...Job) []int {
	done, turns := make([]int, len(jobs)), make([][]*Turn, len(jobs))
	for i, job := range jobs {
		turns[i] = send(s, clients, job)
	}
	for range d / time.Millisecond {
		clock.advance(time.Millisecond)
		for i, job := range jobs {
			s.NoteRequest(job.Team.ID, job.Caller)
			for k, t := range turns[i] {
				if isRunning(t) && clock.now-t.began >= time.Millisecond {
					t.End()
					done[i]++
					turns[i][k] = s.Take(job)
				}
			}
		}
	}
	return done
}

func TestRateOfATeamIsItsWeight(t *testing.T) {
	s, clock := newTestScheduler(9)
	heavy := NamespaceRate{"heavy", 3 * namespace.DefaultRate}
	got := compute(s, clock, time.Second, 20, jobOf(red, 1, engine.ShortWork), jobOf(heavy, 2, engine.ShortWork))
	if ratio := float64(got[1]) / float64(got[0]); ratio < 2.9 || ratio > 3.1 || got[0]+got[1] < 8000 {
		t.Errorf("got %v jobs, want 2,000 and 6,000", got)
	}
}

func TestBriefWorkRestsOnlyInCompany(t *testing.T) {
	const length = 20 * time.Second
	requests := jobOf(red, 1, engine.BriefWork)
	s, clock := newTestScheduler(2)
	if got := compute(s, clock, length, 8, requests)[0]; got != 40_000 {
		t.Errorf("alone: got %d jobs, want 40,000", got)
	}
	s, clock = newTestScheduler(2)
	want := int((length + restCredit) / restFactor / time.Millisecond)
	if got := compute(s, clock, length, 8, requests, jobOf(blue, 2, engine.BriefWork))[0]; got < want-10 || got > want+10 {
		t.Errorf("in company: got %d jobs, want %d", got, want)
	}
}

func TestOneCostlyRequestDelaysNoOther(t *testing.T) {
	s, clock := newTestScheduler(2)
	s.NoteRequest(blue.ID, ClientID{2})
	large := send(s, 1, jobOf(red, 1, engine.BriefWork))[0]
	large.End()
	large.AddCost(time.Minute)
	clock.advance(time.Millisecond)
	if send(s, 1, jobOf(red, 3, engine.BriefWork))[0].WasQueued() {
		t.Error("the next request of the team waits")
	}
}

func TestBlockedRequestLosesItsTurn(t *testing.T) {
	s, clock := newTestScheduler(1)
	turns := send(s, 2, jobOf(red, 1, engine.BriefWork))
	if clock.advance(maxBriefTurn); !turns[0].IsOver() || !isRunning(turns[1]) {
		t.Errorf("got the first turn over: %t, and the second running: %t; want both", turns[0].IsOver(), isRunning(turns[1]))
	}
}

// TestRandomJobs checks that no job waits although it may start, and that nothing is left behind.
func TestRandomJobs(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		s, clock := newTestScheduler(1 + r.IntN(4))
		var turns []*Turn
		for range 300 {
			switch r.IntN(4) {
			case 0, 1:
				job := jobOf([]NamespaceRate{root, red, blue}[r.IntN(3)], byte(r.IntN(3)), engine.Work(r.IntN(6)))
				job.Traffic = Traffic(r.IntN(5))
				turns = append(turns, send(s, 1, job)...)
			case 2:
				if len(turns) > 0 {
					turns[r.IntN(len(turns))].End()
				}
			default:
				clock.advance(time.Duration(r.IntN(400)) * time.Millisecond)
			}
			if a, _ := s.nextAccount(clock.now); a != nil || s.running != countRunning(turns) {
				t.Fatalf("seed %d: %+v may start, and %d of %d running jobs are counted", seed, a, s.running, countRunning(turns))
			}
		}
		for _, turn := range turns {
			turn.End()
		}
		if s.running != 0 || s.waiting.Len() != 0 || len(clock.timers) != 0 {
			t.Fatalf("seed %d: got %d jobs, %d queues and %d timers at the end", seed, s.running, s.waiting.Len(), len(clock.timers))
		}
	}
}
