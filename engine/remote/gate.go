package remote

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tokengrove/grove/internal/fairqueue"
	"github.com/tokengrove/grove/internal/phase"
)

const (
	// MaxCalls is the number of calls in flight from one node to one target.
	MaxCalls = 256
	// minFailures keeps the reset of a small pool from silencing its target. A Target with Prompt starts
	// with as many places.
	minFailures = 8
	// jitter is a delay of an answer that shows no queue at its server.
	jitter = 100 * time.Millisecond
	// probeInterval is the time between the calls that a silent target gets beyond its places.
	probeInterval = time.Second
)

var errBusy = errors.New("it was busy with earlier calls until the deadline of the request")

// Target is a server, or a pool of connections to one.
type Target struct {
	Key  string // selects the gate
	Name string // describes the target in errors, such as "the database"
	// Places lowers the number of calls in flight if it is positive. It should be the size of a pool, so that
	// requests wait at the gate and not in the driver.
	Places int
	// Prompt is for a server whose silence has an effect. If it is positive, the gate starts with few places, and adds
	// one for each answer within that time that shows no queue at the server. So a burst waits at the gate instead.
	Prompt time.Duration
}

// gates holds the gate of each target that has calls.
type gates struct {
	mu    sync.Mutex
	byKey map[string]*gate
}

// gate admits the calls to one target. gates.mu guards it.
type gate struct {
	places, running int
	calls           int // running, waiting, or of an earlier era
	// era changes when a silent target answers again. The calls that still hang then lose their places.
	era       int
	failures  int // calls without an answer since the last answer
	nextProbe time.Time
	answered  time.Time     // of the latest answer
	fastest   time.Duration // 0 before the first answer
	slowest   time.Duration // about the longest time of the recent answers
	waiting   classQueues
}

// isSilent reports whether a whole round of calls has failed without an answer.
func (g *gate) isSilent() bool { return g.failures >= max(g.places, minFailures) }

// Call runs call as soon as the gate of the target admits it, and otherwise returns a *CallError. call must return a
// Failure if the target has not answered. Any other result counts as an answer.
func (o *Outside) Call(ctx context.Context, to Target, call func() error) (err error) {
	p, err := o.enter(ctx, to)
	if err != nil {
		return err
	}
	defer func() { p.leave(ctx, err) }()
	defer phase.Begin(ctx, phase.Outside).End()
	return call()
}

// AwaitShared waits for done, which ends a call that another request makes for all of them.
func AwaitShared(ctx context.Context, to Target, done <-chan struct{}) error {
	caller := callerOf(ctx)
	caller.BeginCall(to.Key)
	if err := await(ctx, caller, to, done); err == nil || ctx.Err() == nil {
		return err
	}
	return Failure(to.Name, ctx.Err())
}

// await returns nil when done is closed, and the caller may go on.
func await(ctx context.Context, caller Caller, to Target, done <-chan struct{}) error {
	wait, err := caller.BeginWait(to.Key)
	if err != nil {
		return notAsked(to.Name, err.Error())
	}
	defer phase.Begin(ctx, phase.Outside).End()
	select {
	case <-done:
		err = wait.End(true)
	case <-ctx.Done():
		err = cmp.Or(wait.End(false), errBusy)
	case <-wait.Stop:
		err = wait.End(false)
	}
	if err != nil {
		return notAsked(to.Name, err.Error())
	}
	return nil
}

// place is the claim of one call at a gate.
type place struct {
	gates    *gates
	gate     *gate
	target   Target
	deadline time.Time // zero without one
	// decided is closed when a waiting call is admitted or refused.
	decided        chan struct{}
	entry          *fairqueue.Waiter[*place] // nil unless the call was queued
	admitted       bool
	tooLate        bool // its turn has come with too little time left
	era            int
	arrived, began time.Time
}

// enter waits for a place. Unless it fails, the caller must call leave.
func (o *Outside) enter(ctx context.Context, to Target) (*place, error) {
	if to.Places <= 0 || to.Places > MaxCalls {
		to.Places = MaxCalls
	}
	caller := callerOf(ctx)
	p := &place{gates: &o.orNode().gates, target: to, arrived: time.Now()}
	p.deadline, _ = ctx.Deadline()
	p.claim(caller, caller.BeginCall(to.Key))
	var err error
	if p.decided != nil {
		err = await(ctx, caller, to, p.decided)
	}
	if err == nil && p.tooLate {
		err = notAsked(to.Name, errBusy.Error())
	}
	if err == nil && !p.admitted {
		err = &CallError{Name: to.Name, Reason: "did not answer the latest calls, and further ones still wait for it", Asked: true}
	}
	if err != nil {
		p.release(noOutcome)
		return nil, err
	}
	return p, nil
}

// claim admits a call, refuses it, or queues it.
func (p *place) claim(caller Caller, class Class) {
	gs, to := p.gates, p.target
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.byKey[to.Key]
	if g == nil {
		if gs.byKey == nil {
			gs.byKey = map[string]*gate{}
		}
		g = &gate{places: minFailures}
		gs.byKey[to.Key] = g
	}
	p.gate = g
	g.calls++
	if to.Prompt == 0 {
		g.places = to.Places
	}
	g.admitWaiting()
	switch {
	case g.running < g.places:
		g.admit(p)
	case !g.isSilent():
		p.decided = make(chan struct{})
		p.entry = g.waiting.of[class].Push(caller.Network().As16(), p)
	case !p.arrived.Before(g.nextProbe):
		g.nextProbe = p.arrived.Add(probeInterval)
		g.admit(p)
	}
}

func (g *gate) admit(p *place) {
	g.running++
	p.admitted, p.era, p.began = true, g.era, time.Now()
}

// admitWaiting fills the free places. At a silent target it refuses the remaining calls, which may have another server.
func (g *gate) admitWaiting() {
	for g.running < g.places || g.isSilent() {
		queue := g.waiting.next()
		if queue == nil {
			return
		}
		p := queue.Pop()
		if g.running < g.places {
			if p.tooLate = p.lacksTime(); !p.tooLate {
				g.admit(p)
			}
		}
		close(p.decided)
	}
}

// lacksTime reports whether a call would probably reach its deadline. Under lasting overload, such calls would take
// all places, and none would succeed. A call that has a quarter of its time left always gets its try.
func (p *place) lacksTime() bool {
	return !p.deadline.IsZero() && time.Until(p.deadline) < min(2*p.gate.slowest, p.deadline.Sub(p.arrived)/4)
}

// outcome is what a call has shown about its target.
type outcome int

const (
	noOutcome outcome = iota
	answered
	unanswered
)

// leave ends an admitted call with its result. A call that has lost most of its time in a queue says nothing about
// the target. Nor does any deadline of a request if the target's silence has an effect.
func (p *place) leave(ctx context.Context, err error) {
	_, failed := errors.AsType[*CallError](err)
	hadLittleTime := time.Since(p.began) < max(p.began.Sub(p.arrived), Aside.Duration())
	switch {
	case err == nil:
		p.release(answered)
	case NotAsked(err), ctx.Err() == context.Canceled, ctx.Err() != nil && (hadLittleTime || p.target.Prompt > 0):
		p.release(noOutcome)
	case failed, ctx.Err() != nil:
		p.release(unanswered)
	default:
		p.release(answered)
	}
}

// silence returns for how long the target has answered no call, since p was admitted.
func (p *place) silence() time.Duration {
	p.gates.mu.Lock()
	defer p.gates.mu.Unlock()
	return min(time.Since(p.began), time.Since(p.gate.answered))
}

func (g *gate) recordAnswer(p *place) {
	took := time.Since(p.began)
	g.answered, g.slowest = time.Now(), max(took, g.slowest-g.slowest/16)
	g.fastest = min(cmp.Or(g.fastest, took), took)
	switch to := p.target; {
	case to.Prompt == 0:
	case took > min(to.Prompt, 2*g.fastest+jitter):
		g.places = max(g.places-1, minFailures)
	case g.running >= g.places:
		g.places = min(g.places+1, to.Places)
	}
}

func (p *place) release(result outcome) {
	p.gates.mu.Lock()
	defer p.gates.mu.Unlock()
	g := p.gate
	p.entry.Remove()
	if result == answered {
		g.recordAnswer(p)
	}
	if p.admitted && p.era == g.era {
		g.running--
	}
	switch {
	case result == answered && g.isSilent():
		g.era++
		g.running, g.failures = 0, 0
	case result == answered:
		g.failures = 0
	case result == unanswered && p.era == g.era:
		g.failures++
	}
	g.admitWaiting()
	if g.calls--; g.calls == 0 {
		delete(p.gates.byKey, p.target.Key)
	}
}
