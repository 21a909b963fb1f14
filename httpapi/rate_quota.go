package httpapi

import (
	"cmp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// The methods of this file count a request against its rate limit quota, once in all its attempts.
// Each takes the result of the preceding stage, and returns it unless the quota refuses the request.
// So refused requests count too, and a client over its limit learns nothing from its requests.

// needsRateCheck reports whether a quota may still apply. A failure of the node does not count.
func (p *pipeline) needsRateCheck(result error) bool {
	return p.rq.State.RateTable != nil && !p.rateCounted && (result == nil || apierror.IsRefusal(result))
}

func (p *pipeline) limitRate(r *quotaapi.Request, result error) (err error) {
	p.rateCounted, err = p.router.rates.Count(p.rq, r)
	return cmp.Or(err, result)
}

// limitCaller counts a request with a token, after its authorization.
func (p *pipeline) limitCaller(rt *request.Route, result error) error {
	rq := p.rq
	switch {
	case !p.needsRateCheck(result), result == nil && quotaapi.NeverLimited(rq, rt):
		return result
	case rq.NeedsBarrier(result):
		return result // the next attempt counts: the replica may lack the token or its rights
	}
	// A locked or misplaced token may be stolen, and must not use up the count of its owner.
	accepted := result == nil || !rq.Caller.Hash.IsZero() && !rq.Auth.Status.Locked() &&
		engine.AddressAllowed(rq.Caller.BoundCIDRs, rq.Input.HTTP.RemoteAddr)
	return p.limitRate(&quotaapi.Request{Path: rq.Path, Authenticated: accepted, MayRetry: true}, result)
}

// limitStranger counts a request that has no token or needs none. It passes no read barrier.
func (p *pipeline) limitStranger(result error) error {
	if !p.needsRateCheck(result) || result == nil && quotaapi.NeverLimited(p.rq, p.route) {
		return result
	}
	return p.limitRate(&quotaapi.Request{Path: p.rq.Path}, result)
}

// limitLogin counts a login whose fields are decoded. An ephemeral login is a part of another
// request, which counts instead.
func (p *pipeline) limitLogin(result error) error {
	rq := p.rq
	if !p.needsRateCheck(result) || rq.Input.EphemeralLogin {
		return result
	}
	r := &quotaapi.Request{Path: rq.Path, MayRetry: true}
	if result == nil && rq.State.RateTable.HasRoles(rq.Mount.Entry.Path) {
		r.Role = mounts.LoginRole(rq)
	}
	return p.limitRate(r, result)
}

// limitCheck counts an authorization check after its decision.
func (p *pipeline) limitCheck(check *gatewayapi.Check, result error) error {
	if !p.needsRateCheck(result) {
		return result
	}
	r := &quotaapi.Request{Path: p.rq.Path, Applications: check.ApplicationPaths(), Authenticated: gatewayapi.AcceptsToken(p.rq, result)}
	r.Client, r.ClientTrusted = check.Client()
	return p.limitRate(r, result)
}
