package httpapi

import (
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// serveOAuthClient turns the credentials of a client into a login. Unless that login is the answer,
// the request goes on with its token.
func (p *pipeline) serveOAuthClient() (*wire.Response, error) {
	if oauthapi.IsExchange(p.rq) {
		return p.serveExchange()
	}
	rq, slots := p.rq, p.router.limits.requestSlots
	if rq.Input.Token == "" {
		slots = p.router.limits.quickLoginSlots
	}
	if err := p.acquireSlot(slots); err != nil {
		return nil, err
	}
	rs, err := oauthapi.Authenticate(rq, p.loginOAuthClient)
	if apierror.IsRefusal(err) && rq.Input.Token == "" && rq.Auth.RefusedBy == request.NoGate {
		rq.Node.Store.View(rq.ReadClock)
		err = rq.Gatekeeper().RefuseWithoutToken(p, err)
	}
	if rs != nil || err != nil {
		return p.audit.recordResponse(rs, err)
	}
	p.releaseSlot()
	return p.serveCaller()
}

// loginOAuthClient implements oauthapi.Login with a pipeline of its own.
func (p *pipeline) loginOAuthClient(loginPath string, data map[string]any) (*wire.Auth, error) {
	rq := *p.rq
	rq.Input.Path, rq.Input.Data = loginPath, data
	inner := pipeline{router: p.router, rq: &rq, audit: auditTrail{rq: &rq}, begin: p.begin}
	rs, err := inner.audit.recordResponse(inner.login())
	if err != nil {
		p.rq.Auth.RefusedBy, p.rq.Outcome.RateCounted = rq.Auth.RefusedBy, rq.Outcome.RateCounted
		return nil, err
	}
	p.rq.Outcome.Index = rq.Outcome.Index
	return oauthapi.CompletedLogin(rs, nil)
}
