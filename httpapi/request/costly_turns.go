package request

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Work whose size the caller chooses runs in brief turns of the scheduler, even in the root namespace.
const (
	// A request that exceeds one of these sizes is costly from its start. The cost comes from
	// decoding, comparing and sorting the metadata keys of its tokens, from matching the limits of
	// its caller, and from parsing its filter.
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

// pacedLoop is the state of a request that has had a turn of Pace.
type pacedLoop struct{ turnEnd, nextCheck, deadline time.Time }

// AwaitCostlyTurn takes a turn if the request involves a large token or a long filter. rt may be nil.
// A request that has waited must be admitted again, and then keeps its turn.
func (p Pacer) AwaitCostlyTurn(rt *Route) (waited bool, err error) {
	if p.queuedAsLarge || (p.hasTurn() && p.rq.Input.Part == nil) {
		return false, nil
	}
	filter, _ := p.rq.Input.Data["filter"].(string)
	if len(filter) <= longFilter && !p.involvesLargeToken(rt) {
		return false, nil
	}
	if err := p.takeCostlyTurn(); err != nil {
		return false, err
	}
	p.queuedAsLarge = p.brief.WasQueued()
	return p.queuedAsLarge, nil
}

// AwaitTurnFor waits for a turn if the policies are large. It must be called before they are
// explained, because an explanation parses and compiles them without a cache.
func (p Pacer) AwaitTurnFor(policies *TokenPolicies) error {
	return p.AwaitTurnToParse(policies.textSize())
}

// AwaitTurnToParse waits for a turn if that many bytes of policies are costly to parse.
func (p Pacer) AwaitTurnToParse(bytes int) error {
	if p.hasTurn() || bytes <= largeBytes {
		return nil
	}
	return p.takeCostlyTurn()
}

func (p Pacer) takeCostlyTurn() error {
	if part := p.rq.Input.Part; part != nil {
		return part.RefuseToWait()
	}
	_, err := p.takeTurn(p.rq.Ctx, p.job(engine.BriefWork))
	return err
}

// Pace must precede each step of a loop whose length the caller chooses. A step costs about as much
// as an ACL check. Pace lets other requests have their turns, and fails if the client has left, the
// caller has ended, or the time is up.
func (p Pacer) Pace() error {
	p.steps++
	if p.steps <= freeSteps {
		return nil
	}
	if p.loop == nil {
		p.loop = &pacedLoop{deadline: time.Now().Add(maxPacedWork)}
	}
	loop := p.loop
	if time.Now().Before(loop.turnEnd) {
		return nil
	}
	if p.rq.Input.HTTP.Context().Err() != nil {
		return errClientGone
	}
	if err := p.takeCostlyTurn(); err != nil {
		return err
	}
	now := time.Now()
	if now.After(loop.deadline) {
		return errWorkTooLong
	}
	loop.turnEnd = now.Add(pacedTurn)
	if now.Before(loop.nextCheck) {
		return nil
	}
	loop.nextCheck = now.Add(callerCheck)
	return p.checkCallerExists()
}

// checkCallerExists refuses a caller that has ended since it was authorized.
func (p Pacer) checkCallerExists() error {
	rq := p.rq
	if rq.Caller.UseLimited() && rq.Caller.UsesLeft == 0 {
		return nil // this request has taken the last use, and is still served
	}
	rq.Scope().View(rq.ReadClock)
	_, known, err := rq.Tokens().findFinal(rq.Gatekeeper().findCaller)
	if !known {
		return apierror.ErrPermissionDenied
	}
	return err
}
