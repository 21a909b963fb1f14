package mounts

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// applyExchange narrows the token of a login that serves a token exchange.
func applyExchange(rq *request.Context, claim *request.EntityClaim, rec *token.Record) (err error) {
	x := rq.Input.Exchange
	if x == nil {
		return nil
	}
	if err := x.Check(wire.Union(rec.Policies, identityPolicies(rq, claim, rec)), nil); err != nil {
		return err
	}
	rec.Login.Origin = rq.Origins().WithClients(rec.Login.Origin.Unpack())
	if !x.End.IsZero() {
		left := x.End.Sub(rq.Clock().RealNow()).Truncate(time.Second)
		if left <= 0 { // the role's leeway has admitted it
			return apierror.BadRequest("the JWT has expired")
		}
		rec.TTL, rec.ExplicitMax = min(rec.TTL, left), request.MinNonZero(rec.ExplicitMax, left)
	}
	if rec.Constraints, err = rec.Constraints.Derive(x.Constraints.Pack()); err != nil {
		return apierror.BadRequest("%v", err)
	}
	return nil
}
