package remote

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

const (
	// MaxCalls is the number of calls in flight from one node to one target.
	MaxCalls = 256
	// maxTeamCalls is lower, because a team chooses its servers, and with them the cost of their answers.
	maxTeamCalls = 32
	// minFailures keeps the reset of a small pool from silencing its target.
	minFailures = 8
	// probeInterval is the time between the calls that a silent target gets beyond its places.
	probeInterval = time.Second
)

// Target is a server, or a pool of connections to one.
type Target struct {
	Key  string // selects the gate
	Name string // describes the target in errors, such as "the database"
	// Places lowers the number of calls in flight if it is positive. It should be the size of a pool, so that
	// requests wait at the gate and not in the driver.
	Places int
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
	answered  time.Time // of the latest answer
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
	defer phase.BeginBlocked(ctx, phase.Outside).End()
	select {
	case <-done:
		err = wait.End(true)
	case <-ctx.Done():
		err = cmp.Or(wait.End(false), errors.New("it was busy with earlier calls until the deadline of the request"))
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
	gates *gates
	gate  *gate
	key   string
	// decided is closed when a waiting call is admitted or refused.
	decided        chan struct{}
	entry          *queueEntry // nil unless the call waits
	admitted       bool
	era            int
	arrived, began time.Time
}

// enter waits for a place. Unless it fails, the caller must call leave.
func (o *Outside) enter(ctx context.Context, to Target) (*place, error) {
	places := MaxCalls
	if !o.AllowsAmbient() {
		places = maxTeamCalls
	}
	if to.Places > 0 {
		places = min(places, to.Places)
	}
	caller := callerOf(ctx)
	p := o.orNode().gates.claim(to.Key, places, caller, caller.BeginCall(to.Key))
	var err error
	if p.decided != nil {
		err = await(ctx, caller, to, p.decided)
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
func (gs *gates) claim(key string, places int, caller Caller, class Class) *place {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.byKey[key]
	if g == nil {
		if gs.byKey == nil {
			gs.byKey = map[string]*gate{}
		}
		g = new(gate)
		gs.byKey[key] = g
	}
	g.calls++
	g.places = places
	g.admitWaiting()
	p := &place{gates: gs, gate: g, key: key, arrived: time.Now()}
	switch {
	case g.running < g.places:
		g.admit(p)
	case !g.isSilent():
		p.decided = make(chan struct{})
		g.waiting.of[class].push(p, caller.Network())
	case !p.arrived.Before(g.nextProbe):
		g.nextProbe = p.arrived.Add(probeInterval)
		g.admit(p)
	}
	return p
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
		p := queue.pop()
		if g.running < g.places {
			g.admit(p)
		}
		close(p.decided)
	}
}

// outcome is what a call has shown about its target.
type outcome int

const (
	noOutcome outcome = iota
	answered
	unanswered
)

// leave ends an admitted call with its result. A call that has lost most of its time in a queue says nothing about
// the target.
func (p *place) leave(ctx context.Context, err error) {
	_, failed := errors.AsType[*CallError](err)
	hadLittleTime := time.Since(p.began) < max(p.began.Sub(p.arrived), Aside.Duration())
	switch {
	case err == nil:
		p.release(answered)
	case NotAsked(err), ctx.Err() == context.Canceled, ctx.Err() != nil && hadLittleTime:
		p.release(noOutcome)
	case failed, ctx.Err() != nil:
		p.release(unanswered)
	default:
		p.release(answered)
	}
}

// hasAnsweredWithin reports whether the target has answered any call since d before p arrived.
func (p *place) hasAnsweredWithin(d time.Duration) bool {
	p.gates.mu.Lock()
	defer p.gates.mu.Unlock()
	return p.gate.answered.After(p.arrived.Add(-d))
}

func (p *place) release(result outcome) {
	p.gates.mu.Lock()
	defer p.gates.mu.Unlock()
	g := p.gate
	if p.entry != nil {
		p.dequeue()
	}
	if p.admitted && p.era == g.era {
		g.running--
	}
	if result == answered {
		g.answered = time.Now()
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
		delete(p.gates.byKey, p.key)
	}
}
