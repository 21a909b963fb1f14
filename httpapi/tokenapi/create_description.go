package tokenapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// describeLimits adds the limits of a new token to rs, if the client asks for them. This saves a
// lookup, which would cost the new token a use, or need a further right of its creator. A response
// that is stored or wrapped stays as it is. index is the log index of the token's creation, and 0 for
// a batch token.
func describeLimits(rq *request.Context, rs *wire.Response, rec *token.Record, index uint64) *wire.Response {
	if rq.Input.HTTP.Header.Get(wire.DescribeHeader) != "limits" || rq.Idempotency != nil || rq.Input.WrapTTL > 0 {
		return rs
	}
	var budgets budget.Chain
	switch {
	case rec.Type == token.Batch:
		budgets = rq.Auth.Status.Budgets
	case rq.Node.WaitIndex(rq.Ctx, index) == nil: // the token exists even if this replica lags
		rq.Scope().View(func(v fsm.ScopeView) { budgets = v.Tokens().Status(rec.Hash, rq.State.Now).Budgets })
	}
	rs.Data = &wire.NewTokenLimits{
		BoundCIDRs: rec.BoundCIDRs, Budget: wire.NewBudget(budgets), Limits: rq.Node.ShownLimits(rec),
		NumUses: rec.NumUses, Constraints: wire.NewConstraints(rec.Constraints),
	}
	return rs
}
