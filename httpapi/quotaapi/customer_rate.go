package quotaapi

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// customerQuota is the limit.Group.Quota of the rates of all plans. No quota has this ID.
const customerQuota = 0

// questionRate limits the free questions of a customer, such as why it is refused. They have their own
// count, so they are answered while the rate of the plan is used up, and take nothing from it.
var questionRate = limit.Allowance{Requests: 10, Interval: time.Second}

// HasRates reports whether a quota or the plan of the caller may limit the rate of a request.
func HasRates(rq *request.Context) bool { return rq.State.Rates.Exist() || ratedPlan(rq) != nil }

// ratedPlan returns the plan of the caller's customer if it has a rate, and otherwise nil.
func ratedPlan(rq *request.Context) *budget.Plan {
	if s := &rq.Auth.Status; s.Plan != nil && s.Plan.Rate > 0 && s.Budgets.Customer() != nil {
		return s.Plan
	}
	return nil
}

// allMatches appends the quotas of a request and the plan of its caller, which applies besides them. A
// request that the plan refuses counts in no quota, and the other way round.
func (l *Limiter) allMatches(matches []match, rq *request.Context, r *Request) []match {
	if t := rq.State.Rates; t.Exist() {
		matches = r.appendMatches(matches, t)
	}
	plan := ratedPlan(rq)
	if plan == nil || !r.Authenticated {
		return matches
	}
	if len(matches) > 0 && !l.windows.Peek(customerGroup(rq, r, plan)).Allowed {
		matches = matches[:0]
	}
	return append(matches, match{plan: plan})
}

// customerGroup returns the group of all tokens of the caller's customer. It includes the interval, so
// that the long window of a former plan does not outlast a change.
func customerGroup(rq *request.Context, r *Request, plan *budget.Plan) (limit.Group, limit.Allowance) {
	g := limit.Group{Quota: customerQuota}
	binary.BigEndian.PutUint64(g.ID[:], uint64(rq.Auth.Status.Budgets.Customer().ID))
	if r.Question {
		return g, questionRate
	}
	binary.BigEndian.PutUint64(g.ID[8:], uint64(plan.RateInterval))
	return g, limit.Allowance{Requests: plan.Rate, Interval: plan.RateInterval}
}

func (l *Limiter) refuseByPlan(r *Request, plan *budget.Plan) error {
	if l.planRefusals.Add(1); r.Question {
		return apierror.New(http.StatusTooManyRequests, fmt.Sprintf(
			"rate limit exceeded: a customer may ask %d free questions in %s", questionRate.Requests, questionRate.Interval))
	}
	return apierror.New(http.StatusTooManyRequests, fmt.Sprintf(
		"rate limit exceeded: the plan %q allows %d requests in %s", plan.Name, plan.Rate, plan.RateInterval))
}

// IsQuestion returns Request.Question for a request to the route rt, which may be nil.
func IsQuestion(rq *request.Context, rt *request.Route) bool {
	return rt != nil && rt.Ops[rq.Op].Free && rq.Input.WrapTTL == 0
}
