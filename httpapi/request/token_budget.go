package request

import (
	"context"
	"net/http"
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// tokenBudgetRefusals counts the requests that token budgets have refused, by the limit.
type tokenBudgetRefusals struct{ requests, tokens atomic.Uint64 }

// TokenBudgetRefusals returns how many requests to this node were refused for lack of requests, and
// how many for lack of room for a token.
func (n *Node) TokenBudgetRefusals() (requests, tokens uint64) {
	return n.tokenBudgetRefusals.requests.Load(), n.tokenBudgetRefusals.tokens.Load()
}

// Metered reports whether a budget counts the requests of the caller.
func (rq *Context) Metered() bool {
	return rq.Caller.Budget != 0 && rq.Auth.Status.Budgets.LimitsRequests()
}

// CheckTokenBudget refuses the request if a budget of the caller has less than cost units left. That
// refusal needs no log entry, because the replica has passed a read barrier. A nil result promises
// nothing: Apply decides.
func (rq *Context) CheckTokenBudget(cost uint64) error {
	short := rq.Auth.Status.Budgets.Short(cost)
	switch {
	case short == nil:
		return nil
	case !rq.State.BarrierPassed || rq.isAnswered():
		return apierror.ErrStale
	}
	return rq.tokenBudgetError(new(fsm.RefuseSpending(short, cost, rq.State.Now)))
}

// checkCommandCost is CheckTokenBudget for the cost of a command.
func (rq *Context) checkCommandCost(c fsm.Command) error {
	if rq.Caller.Budget == 0 {
		return nil
	}
	return rq.CheckTokenBudget(fsm.CostOf(c))
}

// isAnswered reports whether an earlier copy of the request was applied since the pipeline has looked
// for its answer. That copy may have spent the last unit.
func (rq *Context) isAnswered() (answered bool) {
	if rq.Idempotency != nil {
		rq.Node.Store.View(func(m *fsm.Machine) {
			_, answered = m.Deduplication().Answer(rq.Caller.Hash, rq.Idempotency.Key, rq.State.Now)
		})
	}
	return answered
}

// tokenBudgetError returns the error for a refusal by a token budget, and nil for any other result.
func (rq *Context) tokenBudgetError(r *fsm.Result) error {
	if r.Refusal == nil {
		return nil
	}
	counter := &rq.Node.tokenBudgetRefusals.requests
	switch r.Refusal.Reason {
	case refusal.BudgetSpent, refusal.BudgetSpentUntil, refusal.CostExceedsBudget:
	case refusal.BudgetTokensFull:
		counter = &rq.Node.tokenBudgetRefusals.tokens
	default:
		return nil
	}
	if !rq.Outcome.OverTokenBudget {
		rq.Outcome.OverTokenBudget = true
		counter.Add(1)
	}
	return &apierror.Error{Status: http.StatusTooManyRequests, Messages: []string{r.Refusal.Error()}, RetryAfter: r.Granted}
}

// UpdateCaller takes the record and the budgets of the caller from the result of its charge.
func (rq *Context) UpdateCaller(r *fsm.Result) {
	if r.Caller != nil {
		rq.Caller = *r.Caller
	}
	if r.Report != "" {
		rq.Auth.Status.Budgets = r.Budgets()
	}
}

// tokenBudgetGainsRoom reports whether r is a refusal for lack of room in a budget, and that room is
// there now. Dead tokens count until they are audited and reclaimed, so it waits for that: a client
// that has just revoked a token can create the next one.
func (rq *Context) tokenBudgetGainsRoom(r *fsm.Result) (room bool) {
	if r.Refusal == nil || r.Refusal.Reason != refusal.BudgetTokensFull {
		return false
	}
	ctx, cancel := context.WithTimeout(rq.Ctx, maxReclaimWait)
	defer cancel()
	for index, pending := r.Index, true; pending && !room && ctx.Err() == nil && rq.Node.Store.WaitIndex(ctx, index) == nil; {
		rq.Node.Store.View(func(m *fsm.Machine) {
			room = m.TokenBudgets().Chain(rq.Caller.Budget, 0).Full() == nil
			pending, index = m.Tokens().HasDead(r.At), m.Index()+1
		})
	}
	return room
}
