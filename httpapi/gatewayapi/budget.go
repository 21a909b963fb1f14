package gatewayapi

import (
	"net/http"
	"strconv"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// defaultCost is the number of units that an allowed check takes from the budgets of its token. It
// does not depend on "charge", which concerns only uses.
const defaultCost = 1

// readCost takes the cost from the fields of a service.
func (c *Check) readCost(fields engine.Values) error {
	if !fields.Has("cost") {
		return nil
	}
	n := fields.Integer("cost")
	if n < 0 || n > budget.MaxLimit || c.rq.Input.Data["cost"] == "" {
		return apierror.BadRequest("cost: want a number from 0 to %d", int64(budget.MaxLimit))
	}
	c.cost = uint64(n)
	return nil
}

// findReceipt reports whether an earlier copy of the check has paid from the caller's budgets.
func (c *Check) findReceipt() bool {
	if rq := c.rq; c.requestID != "" && !c.paid {
		c.budgetReceipt = c.receiptKey(&rq.Caller)
		rq.Scope().View(func(v fsm.ScopeView) { c.paid = v.Tokens().HasReceipt(c.budgetReceipt, rq.State.Now) })
	}
	return c.paid
}

// spendBudget is Charge for an allowed token with a budget.
func (c *Check) spendBudget() error {
	rq := c.rq
	command := &fsm.SpendBudget{Caller: rq.CommandCaller(), Cost: c.cost, Use: c.charge && rq.Caller.UseLimited()}
	switch plan := rq.Auth.Status.Plan; {
	case plan != nil && c.cost > plan.MaxCost:
		return apierror.BadRequest("cost: the plan %q allows at most %d for one check: raise its max_cost",
			plan.Name, plan.MaxCost)
	case !command.Use && (c.cost == 0 || !rq.Meter().CountsRequests()):
		return nil
	case c.requestID != "":
		command.Key = c.budgetReceipt
	case c.hasIdempotencyKey():
		return errIdempotencyKey
	}
	r, err := rq.Propose(command)
	switch r.Code {
	case fsm.Replayed:
		c.paid = true
		return nil
	case fsm.Forbidden:
		return apierror.ErrStale // the token has died, perhaps by an earlier copy of this check
	}
	rq.Meter().UpdateCaller(&r)
	return err
}

// setBudgetHeaders describes the budget with the fewest requests left. The names lack HeaderPrefix,
// because these headers are for the gateway's client and not for the application.
func (c *Check) setBudgetHeaders(h http.Header) {
	var tightest *budget.Budget
	for i := range c.rq.Auth.Status.Budgets {
		b := &c.rq.Auth.Status.Budgets[i]
		if b.Limits.Requests > 0 && (tightest == nil || b.RequestsLeft() <= tightest.RequestsLeft()) {
			tightest = b
		}
	}
	if tightest == nil {
		return
	}
	h["X-Budget-Limit"] = []string{strconv.FormatUint(tightest.Limits.Requests, 10)}
	h["X-Budget-Remaining"] = []string{strconv.FormatUint(tightest.RequestsLeft(), 10)}
	if tightest.RefillAt != 0 {
		wait := max(0, tightest.RefillAt.Sub(c.rq.Clock().NowDate()))
		h["X-Budget-Reset"] = []string{strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10)}
	}
}
