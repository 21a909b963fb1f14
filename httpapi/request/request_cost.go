package request

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Meter decides what a request costs its caller: one of its uses, units of its token budgets, and
// room in quotas. Apply is what deducts uses and units, so Meter checks them only to refuse a request
// early. Rate limits, and the lease quotas of batch tokens, are enforced only here.
type Meter struct{ rq *Context }

// Meter returns the Meter of the request.
func (rq *Context) Meter() Meter { return Meter{rq} }

// tokenBudgetRefusals counts the requests that token budgets have refused, separately for the limit
// of requests and the limit of living tokens.
type tokenBudgetRefusals struct{ requests, tokens atomic.Uint64 }

// TokenBudgetRefusals returns how many requests to this node were refused because a token budget had
// no requests left, and how many because it had no room for another token.
func (n *Node) TokenBudgetRefusals() (requests, tokens uint64) {
	return n.tokenBudgetRefusals.requests.Load(), n.tokenBudgetRefusals.tokens.Load()
}

// CountsRequests reports whether a budget counts the requests of the caller.
func (mt Meter) CountsRequests() bool {
	return mt.rq.Caller.Budget != 0 && mt.rq.Auth.Status.Budgets.LimitsRequests()
}

// CheckBudget refuses the request if a budget of the caller has less than cost units left. That
// refusal needs no log entry, because the replica has passed a read barrier. A nil result promises
// nothing: Apply decides.
func (mt Meter) CheckBudget(cost uint64) error {
	rq := mt.rq
	short := rq.Auth.Status.Budgets.Short(cost)
	switch {
	case short == nil:
		return nil
	case !rq.State.BarrierPassed || mt.isAnswered():
		return apierror.ErrStale
	}
	return mt.budgetError(new(fsm.RefuseSpending(short, cost, rq.Clock().NowDate())))
}

// checkCommandCost is CheckBudget for the cost of a command.
func (mt Meter) checkCommandCost(c fsm.Command) error {
	if mt.rq.Caller.Budget == 0 {
		return nil
	}
	return mt.CheckBudget(fsm.CostOf(c))
}

// isAnswered reports whether an earlier copy of the request, with the same Idempotency-Key, has been
// applied since the pipeline looked for a stored answer. That copy may have spent the last unit of
// the budget.
func (mt Meter) isAnswered() (answered bool) {
	rq := mt.rq
	if rq.Idempotency != nil {
		rq.Scope().View(func(v fsm.ScopeView) {
			_, answered = fsm.AcrossNamespaces(v).Deduplication().Answer(rq.Caller.Hash, rq.Idempotency.Key, rq.State.Now)
		})
	}
	return answered
}

// budgetError returns the error for a refusal by a token budget, and nil for any other result.
func (mt Meter) budgetError(r *fsm.Result) error {
	rq := mt.rq
	if r.Refusal == nil {
		return nil
	}
	counter := &rq.Node.tokenBudgetRefusals.requests
	switch r.Refusal.Reason {
	case refusal.BudgetSpent, refusal.BudgetSpentUntil, refusal.CostExceedsBudget:
	case refusal.BudgetTokensFull, refusal.CustomerKeysFull:
		counter = &rq.Node.tokenBudgetRefusals.tokens
	default:
		return nil
	}
	if !rq.Outcome.OverTokenBudget {
		rq.Outcome.OverTokenBudget = true
		counter.Add(1)
	}
	return overBudgetError(r)
}

func overBudgetError(r *fsm.Result) error {
	return &apierror.Error{
		Status: http.StatusTooManyRequests, Messages: []string{r.Refusal.Error()}, RetryAfter: r.Granted,
	}
}

// UpdateCaller takes the record and the budgets of the caller from the result of its charge.
func (mt Meter) UpdateCaller(r *fsm.Result) {
	if r.Caller != nil {
		mt.rq.Caller = *r.Caller
	}
	if budgets := r.Budgets(); budgets != nil {
		mt.rq.Auth.Status.Budgets = budgets
	}
}

// IsMetered reports whether a request costs t a use or a unit of a budget.
func (t *InspectedToken) IsMetered() bool {
	return t.Record.UseLimited() || t.Status.Budgets.LimitsRequests()
}

// ChargeInspected takes a use and a unit of the budgets from t, an admitted token other than the
// caller, whose value is id. It reports false if other requests have ended t or emptied one of its
// budgets meanwhile. The charge does not decide the request, and the caller pays for itself.
func (mt Meter) ChargeInspected(t *InspectedToken, id token.ID) (paid bool, err error) {
	rq := mt.rq
	use := &fsm.UseToken{Caller: fsm.Caller{Epoch: rq.State.Epoch}}
	p := proposal{rq: rq, command: use}
	if t.Record.Type == token.Batch {
		batch, err := rq.Node.openBatch(id)
		if batch == nil {
			return false, err
		}
		if p.command, err = fsm.NewByBatch(batch, use); err != nil {
			return false, err
		}
	} else {
		use.Caller.Token = t.Record.Hash
	}
	r, err := p.replicate()
	switch {
	case err != nil:
		return false, err
	case r.Stale:
		return false, apierror.ErrStale
	case r.Code == fsm.Forbidden, r.Code == fsm.TooMany:
		return false, nil
	case r.Caller != nil:
		t.Record.UsesLeft = r.Caller.UsesLeft
	}
	return r.Err() == nil, r.Err()
}

// budgetGainsRoom reports whether r is a refusal for lack of room in a budget, and the room has
// become free since. Dead tokens count until they are audited and reclaimed, so it waits for their
// reclamation. A client that has just revoked a token can thus create the next one, or delete the
// token's customer.
func (mt Meter) budgetGainsRoom(r *fsm.Result) bool {
	if r.Refusal == nil { // return before the variables below are allocated on the heap
		return false
	}
	rq, at := mt.rq, r.At
	room := false
	id := rq.Caller.Budget
	hasRoom := func(c budget.Chain) bool { return c.Full() == nil }
	switch {
	case r.Refusal.Reason == refusal.CustomerHasKeys:
		id = token.ParseBudgetID(r.Refusal.Args[1])
		hasRoom = func(c budget.Chain) bool { return len(c) == 0 || c[0].Tokens == 0 }
	case r.Refusal.Reason == refusal.CustomerKeysFull:
		id = token.ParseBudgetID(r.Refusal.Args[1])
	case r.Refusal.Reason != refusal.BudgetTokensFull:
		return false
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, maxReclaimWait)
	defer cancel()
	index, pending := r.Index, true
	for pending && !room && rq.Node.reachesIndex(ctx, index) {
		rq.Scope().View(func(v fsm.ScopeView) {
			room = hasRoom(fsm.AcrossNamespaces(v).TokenBudgets().Chain(id, 0))
			pending = v.Tokens().HasDead(at)
			index = v.Index() + 1
		})
	}
	return room
}

// OwesCharge reports whether the caller must pay for a request that has ended without a command.
func (mt Meter) OwesCharge(failed bool) bool {
	rq := mt.rq
	switch gate := rq.Auth.RefusedBy; {
	case rq.Outcome.Decided: // its command has paid
		return false
	case rq.Outcome.Free, rq.Outcome.OverTokenBudget, !mt.IsCharged():
		return false
	case gate != NoGate && !gates[gate].charged:
		return false
	}
	// An empty budget cannot pay for a refusal.
	return !failed || !rq.State.BarrierPassed || rq.Auth.Status.Budgets.Short(1) == nil
}

// IsCharged reports whether requests cost the caller a use or a unit of a budget. A locked token
// keeps both.
func (mt Meter) IsCharged() bool {
	return (mt.rq.Caller.UseLimited() || mt.CountsRequests()) && !mt.rq.Auth.Status.Locked()
}
