package httpapi

import (
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/quotaapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// CountRate implements request.RateCounter.
func (p *pipeline) CountRate(party request.Party, refused bool) (err error) {
	rq := p.rq
	if rq.HasToken() || (!refused && !p.route.Enters(request.Status)) {
		rq.Pacer().NoteRequest()
	}
	if rq.State.Namespaces.Len() > 0 {
		if err := p.countForNamespace(party, refused); err != nil {
			return err
		}
	}
	if !quotaapi.HasRates(rq) || rq.Outcome.RateCounted || limit.IsUncounted(rq.Input.HTTP.Context()) {
		return nil
	}
	r := &quotaapi.Request{
		Path: rq.Key(rq.Path), Role: p.loginRole, Authenticated: party == request.Caller, MayRetry: p.retries,
		Question: quotaapi.IsQuestion(rq, p.audit.route),
	}
	switch check := p.audit.check; {
	case refused && p.retries && !rq.State.BarrierPassed:
		return nil // the next attempt counts: the replica may lack the token or its rights
	case check != nil:
		r.Applications = check.ApplicationPaths()
		r.Client, r.ClientTrusted = check.Client()
	case !refused && quotaapi.NeverLimited(rq, p.audit.route):
		return nil
	}
	rq.Outcome.RateCounted, err = p.router.rates.Count(rq, r)
	return err
}
