package request

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
)

// Pacer decides which work of a request is costly, and asks the node's limit.Scheduler for its turns.
type Pacer struct {
	rq *Context
	*paceState
}

// Pacer returns the Pacer of the request.
func (rq *Context) Pacer() Pacer { return Pacer{rq, &rq.Outcome.pacing} }

// paceState is the part of Outcome that belongs to the Pacer.
type paceState struct {
	steps int         // calls of Pace
	work  *costlyWork // nil before the first turn

	team         limit.Pass // see AdmitToTeam
	overTeamRate bool
	meter        *limit.Meter // see BeginTeamWork
}

// Work of a size that the caller chooses runs in turns, which share half of the processors. So such
// work cannot make the other clients wait for a processor.
const (
	// A request is costly from its start beyond one of these sizes. It decodes, compares and sorts the
	// metadata keys of its tokens, matches the limits of its caller, and parses its filter.
	largeTokenKeys = 256
	largeBytes     = 16 << 10 // bytes of a token or of policies
	longFilter     = 256      // bytes

	// freeSteps is the number of calls of Pace that need no turn.
	freeSteps = 64
	// pacedTurn is the time after which Pace passes the turn on.
	pacedTurn = 2 * time.Millisecond
	// callerCheck is the interval at which Pace looks up the caller.
	callerCheck = 100 * time.Millisecond
	// maxPacedWork is the deadline for the paced work of a request, in all its attempts.
	maxPacedWork = 30 * time.Second
)

var (
	errClientGone = apierror.New(http.StatusServiceUnavailable,
		"the client has closed the connection, and nothing was done")
	errWorkTooLong = apierror.New(http.StatusServiceUnavailable,
		"the request needs more than 30s, and nothing was done: ask for less at once")
)

// costlyWork is the state of a request that has had a turn.
type costlyWork struct {
	share                                   limit.Share
	endTurn                                 func() // may be called again
	turnBegan, turnEnd, nextCheck, deadline time.Time
}

// AwaitCostlyTurn waits for a turn if the request involves a large token or a long filter. rt may be nil.
// A request that has waited must be admitted again, and then keeps its turn.
func (p Pacer) AwaitCostlyTurn(rt *Route) (waited bool, err error) {
	if p.work != nil {
		return false, nil
	}
	filter, _ := p.rq.Input.Data["filter"].(string)
	large := p.involvesLargeToken(rt)
	if !large && len(filter) <= longFilter {
		return false, nil
	}
	if err := p.takeTurn(large); err != nil && large {
		return false, err // a filter runs anyway: a full queue must not prevent a revocation
	}
	return p.work != nil, nil
}

// hasTurn reports whether the last turn of the request began less than limit.MaxTurn ago.
func (p Pacer) hasTurn() bool { return p.work != nil && time.Since(p.work.turnBegan) < limit.MaxTurn }

// AwaitTurnFor waits for a turn if policies are large. It precedes their explanation, which compiles
// and parses them without a cache.
func (p Pacer) AwaitTurnFor(policies *TokenPolicies) error {
	if p.work != nil || policies.textSize() <= largeBytes {
		return nil
	}
	return p.takeTurn(true)
}

// Pace must precede each step of a loop whose length the caller chooses. A step costs about as much
// as an ACL check. Pace lets other requests have their turns, and fails if the client has left, the
// caller has ended, or the time is up. It must not be called inside a view.
func (p Pacer) Pace() error {
	if p.steps++; p.steps <= freeSteps {
		return nil
	}
	if w := p.work; w != nil && time.Now().Before(w.turnEnd) {
		return nil
	}
	p.EndTurn()
	if p.rq.Input.HTTP.Context().Err() != nil {
		return errClientGone
	}
	if err := p.yieldToTeam(); err != nil {
		return err
	}
	if err := p.takeTurn(true); err != nil {
		return err
	}
	w, now := p.work, time.Now()
	if now.After(w.deadline) {
		return errWorkTooLong
	}
	if now.After(w.nextCheck) {
		if err := p.checkCallerExists(); err != nil {
			return err
		}
		w.nextCheck = now.Add(callerCheck)
	}
	w.turnEnd = time.Now().Add(pacedTurn)
	return nil
}

// checkCallerExists refuses a caller that has ended since it was authorized.
func (p Pacer) checkCallerExists() error {
	rq := p.rq
	if rq.Caller.UseLimited() && rq.Caller.UsesLeft == 0 {
		return nil // this request has taken the last use, and is still served
	}
	var known bool
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		_, known = rq.findCaller(v)
	})
	if !known {
		return apierror.ErrPermissionDenied
	}
	return nil
}

// takeTurn waits for a turn of the scheduler, which lasts until EndTurn.
func (p Pacer) takeTurn(rests bool) error {
	if part := p.rq.Input.Part; part != nil {
		return part.RefuseToWait()
	}
	if p.work == nil {
		p.work = &costlyWork{share: p.Share(), endTurn: func() {}, deadline: time.Now().Add(maxPacedWork)}
	}
	w, r := p.work, p.rq.Input.HTTP
	end, err := p.rq.Node.Engines.Scheduler.TakeTurn(p.rq.ClientCtx(), r.RemoteAddr, w.share, rests)
	if err == nil {
		w.turnBegan, w.endTurn = time.Now(), end
	}
	return err
}

// EndTurn ends the turn of the request, if it has one.
func (p Pacer) EndTurn() {
	if w := p.work; w != nil {
		w.endTurn()
	}
}

// Finish ends the turn and the meter of the request. Each pipeline defers it, and a long wait follows it.
func (p Pacer) Finish() {
	p.rq.ReleaseGroupMemory()
	p.EndTurn()
	p.EndTeamWork()
}
