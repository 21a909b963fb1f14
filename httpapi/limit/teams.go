package limit

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// Traffic is a class of a namespace's requests. Each class has the whole allowance, so strangers use up nothing
// that tokens need, and a flood of other requests prevents no revocation.
type Traffic uint8

// The classes of traffic.
const (
	TokenTraffic Traffic = iota
	StrangerTraffic
	RevocationTraffic
	// BackgroundTraffic is the leader's work for a team's mounts, such as rotations.
	BackgroundTraffic
)

const (
	// A team runs as many requests at once as its rate admits in an eighth of a second, and at least minRunning.
	runningFraction = 8
	minRunning      = 64
	// costlyFraction is the inverse of the time for which a slot of a team's costly work may be busy.
	costlyFraction = 3
	// burstSeconds is how far a namespace may be ahead of its rate, and a slot ahead of its share. All other
	// teams feel a burst, so it is short.
	burstSeconds = 2
	costlyBurst  = burstSeconds * time.Second
	// maxCountedJob bounds the rest after one job, because a list may have waited for a slow client.
	maxCountedJob = 5 * time.Second
	// minSweep is the number of buckets below which none is dropped.
	minSweep = 1024
)

// RefusalPause delays a refusal by the limits of a team. Clients that retry at once would otherwise keep the
// processors busy with refusals.
const RefusalPause = 250 * time.Millisecond

// NamespaceRate is the rate of one namespace, in requests per second.
type NamespaceRate struct {
	ID   namespace.ID
	Rate int64
}

// RateOfTeam returns the team that has a namespace, with its rate. It returns false for the root namespace.
func RateOfTeam(table namespace.Table, id namespace.ID) (NamespaceRate, bool) {
	team := table.TeamOf(id)
	if team == "" {
		return NamespaceRate{}, false
	}
	return NamespaceRate{ID: team, Rate: table.Get(team).OwnLimits(0).Rate}, true
}

// Teams bounds what the namespaces take of one node: their rates, and for each team the running requests and the
// processors. It is safe for concurrent use.
type Teams struct {
	processors  int
	processTime func() time.Duration
	threadTime  func() time.Duration
	costlySlots int
	wait        time.Duration

	lockedThreads atomic.Int64 // see Meter.CountThread

	mu      sync.Mutex
	buckets map[bucketKey]*teamBucket
	sweepAt int // the number of buckets at which the idle ones are dropped

	work        map[workKey]*workLane // see TakeTurn
	sweepWorkAt int
}

type bucketKey struct {
	id      namespace.ID
	traffic Traffic
}

// teamBucket holds the recent requests of one namespace. Only that of a team has running ones and a lane.
type teamBucket struct {
	used, rate float64 // used drains at rate
	at         time.Time
	running    int
	lane       *costlyLane
}

func (b *teamBucket) drain(now time.Time) {
	b.used, b.at = max(0, b.used-max(0, now.Sub(b.at).Seconds())*b.rate), now
}

// NewTeams returns the limiter of a node. wait is the longest time for which costly work waits.
func NewTeams(processors int, wait time.Duration) *Teams {
	return &Teams{
		costlySlots: max(1, processors/2), wait: wait, buckets: map[bucketKey]*teamBucket{}, sweepAt: minSweep,
		work: map[workKey]*workLane{}, processors: processors, processTime: processTime, threadTime: threadTime,
	}
}

// TeamRefusal describes the limit that has refused a request.
type TeamRefusal struct {
	NamespaceRate
	Running    int // the bound of running requests if that has refused, and otherwise 0
	RetryAfter time.Duration
}

// Pass stands for an admitted request. It is not safe for concurrent use. The zero Pass limits nothing.
type Pass struct {
	teams   *Teams
	team    *teamBucket
	rates   []NamespaceRate
	traffic Traffic
	running bool
	working bool // it has a slot for costly work
}

// Admit counts a request against all rates or none. The last of them is that of the team. Unless it refuses,
// the caller must call Pass.Leave.
func (t *Teams) Admit(rates []NamespaceRate, traffic Traffic, now time.Time) (Pass, *TeamRefusal) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep(now)
	var buffer [namespace.MaxDepth]*teamBucket
	buckets := buffer[:0]
	for _, r := range rates {
		b := t.bucket(r, traffic, now)
		if excess := b.used + 1 - burstSeconds*b.rate; excess > 0 {
			return Pass{}, &TeamRefusal{NamespaceRate: r, RetryAfter: time.Duration(excess / b.rate * float64(time.Second))}
		}
		buckets = append(buckets, b)
	}
	team, last := buckets[len(buckets)-1], rates[len(rates)-1]
	if most := max(minRunning, last.Rate/runningFraction); int64(team.running) >= most {
		return Pass{}, &TeamRefusal{NamespaceRate: last, Running: int(most)}
	}
	for _, b := range buckets {
		b.used++
	}
	team.running++
	return Pass{teams: t, team: team, rates: rates, traffic: traffic, running: true}, nil
}

func (t *Teams) bucket(r NamespaceRate, traffic Traffic, now time.Time) *teamBucket {
	key := bucketKey{r.ID, traffic}
	b := t.buckets[key]
	if b == nil {
		b = new(teamBucket)
		t.buckets[key] = b
	}
	b.drain(now)
	b.rate = float64(r.Rate)
	return b
}

// sweep drops the buckets that equal new ones, whenever their number has doubled.
func (t *Teams) sweep(now time.Time) {
	if len(t.buckets) < t.sweepAt {
		return
	}
	maps.DeleteFunc(t.buckets, func(_ bucketKey, b *teamBucket) bool {
		b.drain(now)
		return b.used == 0 && b.running == 0 && (b.lane == nil || b.lane.isRested())
	})
	t.sweepAt = max(minSweep, 2*len(t.buckets))
}

// Admitted reports whether p is a result of Admit.
func (p *Pass) Admitted() bool { return p.teams != nil }

// IsRunning reports whether the request counts among the running ones of its team.
func (p *Pass) IsRunning() bool { return p.running }

// IsWorking reports whether the request has a slot of AwaitCostly.
func (p *Pass) IsWorking() bool { return p.working }

// Leave ends the running of the request. Further calls do nothing.
func (p *Pass) Leave() {
	if p.running {
		p.teams.mu.Lock()
		defer p.teams.mu.Unlock()
		p.running = false
		p.team.running--
	}
}

// Charge counts n further requests, also beyond the rates. Later requests then wait for that debt.
func (p *Pass) Charge(n int64, now time.Time) {
	if !p.Admitted() {
		return
	}
	p.teams.mu.Lock()
	defer p.teams.mu.Unlock()
	for _, r := range p.rates {
		p.teams.bucket(r, p.traffic, now).used += float64(n)
	}
}

// AwaitCostly waits until the team may do a piece of costly work. It fails with ErrOverloaded. Otherwise the caller
// must call release exactly once.
func (p *Pass) AwaitCostly(ctx context.Context, remote string) (release func(), err error) {
	if !p.Admitted() || p.working {
		return func() {}, nil
	}
	t := p.teams
	t.mu.Lock()
	if p.team.lane == nil {
		p.team.lane = &costlyLane{slots: NewConcurrency(t.costlySlots, maxWaitingCostly, t.wait)}
	}
	lane := p.team.lane
	t.mu.Unlock()
	if err := lane.slots.Acquire(ctx, remote); err != nil {
		return nil, err
	}
	began := time.Now()
	p.working = true
	return func() {
		p.working = false
		job := min(time.Since(began), maxCountedJob)
		lane.rest(lane.pay(time.Now().Add(-job), job))
	}, nil
}

// maxWaitingCostly only matters for a team with a very high rate, because running requests are bounded.
const maxWaitingCostly = 1024

// costlyLane runs the costly work of one team, and pauses its slots once the team has had its share.
type costlyLane struct {
	slots *Concurrency

	mu   sync.Mutex
	paid time.Time // when the past work is within the share
}

// rest frees a slot after the pause that pay has returned.
func (l *costlyLane) rest(pause time.Duration) {
	if pause > 0 {
		time.AfterFunc(pause, l.slots.Release)
	} else {
		l.slots.Release()
	}
}

// pay counts a job that has just ended, and returns how far the team is beyond its share.
func (l *costlyLane) pay(began time.Time, job time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paid.Before(began) {
		l.paid = began
	}
	l.paid = l.paid.Add(costlyFraction * job / time.Duration(l.slots.slots))
	return time.Until(l.paid) - costlyBurst
}

func (l *costlyLane) isRested() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.paid.Before(time.Now())
}
