package httpapi

import (
	"errors"
	"maps"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// serveOAuthClient logs in with the credentials of an OAuth2 client. If the client has asked for a
// token, the login is the answer. Otherwise the request continues with the token of the login as
// its caller.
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
	if rq.State.Local && rq.Input.Token == "" {
		p.clientInput = new(rq.Input)
		p.clientInput.Data = maps.Clone(rq.Input.Data) // Authenticate removes the credentials
	}
	rs, err := oauthapi.Authenticate(rq, p.loginOAuthClient)
	if errors.Is(err, apierror.ErrStale) && p.clientInput != nil {
		rs, err = nil, p.barrier()
	}
	if apierror.IsRefusal(err) && rq.Input.Token == "" && rq.Auth.RefusedBy == request.NoGate {
		rq.Scope().View(rq.ReadClock)
		err = rq.Gatekeeper().RefuseWithoutToken(p, err)
	}
	if rs != nil || err != nil {
		return p.audit.recordResponse(rs, err)
	}
	p.LeaveSlot()
	return p.serveCaller()
}

// repeatClientLogin repeats the login of an OAuth2 client after the read barrier that ends a local
// answer. The token of the first login has the rights that the client's role had in the stale
// state, so no refusal may rest on that token.
func (p *pipeline) repeatClientLogin() error {
	if p.clientInput == nil {
		return nil
	}
	p.rq.Input = *p.clientInput
	p.clientInput = nil
	p.rq.ForgetCaller()
	_, err := oauthapi.Authenticate(p.rq, p.loginOAuthClient)
	return err
}

// loginOAuthClient implements oauthapi.Login with a pipeline of its own.
func (p *pipeline) loginOAuthClient(loginPath string, data map[string]any) (*wire.Auth, error) {
	rq := *p.rq
	rq.Input.Path, rq.Input.Data = loginPath, data
	inner := pipeline{router: p.router, rq: &rq, begin: p.begin}
	inner.audit = auditTrail{rq: &rq, store: p.router.store, unaudited: &p.router.unaudited}
	rs, err := inner.audit.recordResponse(inner.login())
	p.rq.Pacer().ContinueFrom(rq.Pacer())
	if !rq.State.Local || rq.Outcome.Decided {
		// The login must not be repeated: it has used the current state, and may have spent a use
		// of its secret ID.
		p.clientInput = nil
	}
	if err != nil {
		p.rq.Auth.RefusedBy = rq.Auth.RefusedBy
		p.rq.Outcome.RateCounted = rq.Outcome.RateCounted
		return nil, err
	}
	p.rq.Outcome.Index = rq.Outcome.Index
	return oauthapi.CompletedLogin(rs, nil)
}
