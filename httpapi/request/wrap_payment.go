package request

import (
	"crypto/sha256"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

// WrapsResponse reports whether the request may make a wrapping token.
func (w Wrapper) WrapsResponse() bool { return w.rq.Input.WrapTTL > 0 && !w.withheld }

// decideWithholding decides whether the response of a wrapped request is withheld. A request that
// ends credentials runs even if the caller's budgets or rate limit have no room for a wrapping token.
// Its response is then withheld, because it can neither be wrapped nor sent in clear.
func (w Wrapper) decideWithholding(rt *Route) {
	rq := w.rq
	w.withheld = false
	if !rq.EndsCredentials(rt) {
		return
	}
	var quota string
	if !rq.Outcome.RateCounted {
		quota, _, _ = rq.Node.RateLimits.Exhausted(rq, rt)
	}
	budgets := rq.Auth.Status.Budgets
	full := budgets.Full() != nil && rq.Node.SupportsVersion(fsm.CreatorVersion) // a wrapping token needs a place
	if quota != "" || full {
		w.withheld = true
		return
	}
	w.withheld = !w.paid && budgets.Short(1) != nil
}

// withheldResponse takes the place of a response that cannot be wrapped.
func withheldResponse() *wire.Response {
	return &wire.Response{MountType: "system", Warnings: []string{
		"the request was carried out, but its response is withheld: " +
			"the token's budget or rate limit has no room for wrapping it",
	}}
}

// pay spends a unit of the caller's budgets before a free command whose response is
// wrapped. Paying afterwards would fail if the command revokes the caller.
func (w Wrapper) pay(c fsm.Command) error {
	rq := w.rq
	owes := w.WrapsResponse() && !w.paid && rq.Meter().CountsRequests()
	if !owes || fsm.CostOf(c) > 0 {
		return nil
	}
	if _, pays := c.(*fsm.SpendBudget); pays {
		return nil
	}
	payment := &fsm.SpendBudget{Caller: rq.CommandCaller(), Cost: 1}
	if rq.Idempotency != nil {
		payment.Key = sha256.Sum256(fmt.Appendf(nil, "wrapping %x %x", rq.Caller.Hash[:], rq.Idempotency.Key))
	}
	r, err := rq.ProposeFirstStep(payment)
	switch {
	case rq.Outcome.OverTokenBudget:
		rq.Outcome.OverTokenBudget = false
		return apierror.ErrStale // the gates of the next attempt see the empty budget
	case err != nil && r.Code != fsm.Replayed:
		return err
	}
	w.paid = true
	return nil
}
