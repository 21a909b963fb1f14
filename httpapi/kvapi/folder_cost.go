package kvapi

import (
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// A folder request costs one request for each secret: in uses, in budgets, and in each rate limit
// that covers the secret. While fsm.SwitchKVFolders is off, it costs one request in each of them.

// count adds the paths of one secret to the costs in rate limits.
func (r *singleRequests) count(paths ...string) {
	if r.exact {
		r.rates.Add(paths...)
		return
	}
	for _, path := range paths {
		r.rates.Include(path)
	}
}

// extraRequests returns the cost in uses and budgets beyond the first request.
func (r *singleRequests) extraRequests(sum *kv.Summary) fsm.ExtraRequests {
	if !r.exact {
		return 0
	}
	return fsm.ExtraRequests(sum.Secrets - 1)
}

// checkFunds refuses a caller that cannot pay for all secrets. The refusal tells their number, so it
// costs one request like a list, whereas those of an empty budget are free.
func (r *singleRequests) checkFunds(sum *kv.Summary) error {
	caller, cost := &r.rq.Caller, 1+uint64(r.extraRequests(sum))
	const advice = "and nothing was done: each secret costs one request, so take the subfolders one by one"
	if short := (request.Admission{Status: &r.rq.Auth.Status, Cost: cost}).ShortBudget(); short != nil {
		return apierror.New(http.StatusTooManyRequests, fmt.Sprintf("budget %s has %d requests left for %d secrets, %s",
			short.ID, short.RequestsLeft(), cost, advice))
	}
	if caller.UseLimited() && uint64(caller.UsesLeft) < cost {
		return apierror.New(http.StatusForbidden,
			fmt.Sprintf("the token has %d uses left for %d secrets, %s", caller.UsesLeft, cost, advice))
	}
	return nil
}
