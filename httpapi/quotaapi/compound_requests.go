package quotaapi

import (
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// CountTally implements request.RateLimits.
func (l *Limiter) CountTally(rq *request.Context, t *request.RateTally, dryRun bool) error {
	if len(t.Costs) == 0 {
		return nil
	}
	if rq.State.Rates != t.Table {
		return apierror.ErrStale
	}
	own := &Request{Path: rq.Path, Authenticated: true}
	if rq.Outcome.RatesCounted == nil {
		rq.Outcome.RatesCounted = map[uint64]uint64{}
		for _, m := range own.appendMatches(nil, t.Table) {
			rq.Outcome.RatesCounted[m.rule.ID] = 1 // at the admission
		}
	}
	// The first pass only looks, so that one quota loses nothing to a request that another refuses.
	if err := l.takeCosts(rq, own, t, false); err != nil || dryRun {
		return err
	}
	return l.takeCosts(rq, own, t, true)
}

func (l *Limiter) takeCosts(rq *request.Context, own *Request, t *request.RateTally, take bool) error {
	for _, cost := range t.Costs {
		counted := rq.Outcome.RatesCounted[cost.Rule.ID]
		if cost.Requests <= counted {
			continue
		}
		m := match{rule: cost.Rule, path: cost.Path}
		group, allowance := l.groupOf(rq, own, m)
		v := l.windows.Peek(group, allowance)
		if take || !v.Allowed { // a request beyond the limit starts the block
			v = l.windows.TakeMany(group, allowance, cost.Requests-counted)
		} else {
			v.Allowed = v.Remaining >= cost.Requests-counted
		}
		switch {
		case !v.Allowed && !rq.State.BarrierPassed && !rq.Outcome.Decided:
			return apierror.ErrStale
		case !v.Allowed:
			setHeaders(rq, allowance.Requests, v)
			return explainCost(l.refuse(rq, own, m), cost.Requests)
		case take:
			rq.Outcome.RatesCounted[cost.Rule.ID] = cost.Requests
		}
	}
	return nil
}

func explainCost(refusal error, requests uint64) error {
	if requests == 1 {
		return refusal
	}
	e := apierror.From(refusal)
	return apierror.New(e.Status, e.Error()+": each secret counts as a request, so take the subfolders one by one")
}

// ShareOf implements request.RateLimits. Shares have the same holders as quotas by token and by entity.
func (l *Limiter) ShareOf(rq *request.Context) limit.Share {
	find := func(by quota.HolderKind) holderID {
		return l.holders.find(rq, &rq.Caller, rq.Input.Token, &quota.RateRule{Holder: by})
	}
	return limit.Share{Tree: find(quota.ByToken), Entity: find(quota.ByEntity)}
}
