package httpapi

import (
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/passcode"
	"github.com/tokengrove/grove/httpapi/wire"
)

// isOAuth reports whether the request is for an OAuth2 endpoint. No other route of the table takes
// the credentials of a login.
func (p *pipeline) isOAuth() bool { return p.route != nil && p.route.Login }

// authenticateOAuthClient runs oauthapi.Authenticate in a slot for logins.
func (p *pipeline) authenticateOAuthClient() (*wire.Response, error) {
	slots, err := p.acquireSlot(p.rq.Input.Token == "")
	if err != nil {
		return nil, err
	}
	defer slots.Release()
	return oauthapi.Authenticate(p.rq, p.loginOAuthClient)
}

// loginOAuthClient implements oauthapi.Login with a pipeline of its own.
func (p *pipeline) loginOAuthClient(loginPath string, data map[string]any) (*wire.Auth, error) {
	rq := *p.rq
	rq.Input.Path, rq.Input.Data = loginPath, data
	inner := pipeline{router: p.router, rq: &rq, audit: auditTrail{rq: &rq}}
	rs, err := inner.audit.recordResponse(inner.login())
	if err != nil {
		return nil, err
	}
	if rs.Auth.MFARequirement != nil {
		return nil, passcode.Denied("the login needs an MFA passcode, and OAuth2 has no second step: send it in the header X-Vault-MFA")
	}
	p.rq.Outcome.Index = rq.Outcome.Index
	return rs.Auth, nil
}
