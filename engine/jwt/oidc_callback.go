package jwt

import (
	"cmp"
	"context"
	"errors"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// noCode is a placeholder code that tells callback to use the ID token posted earlier.
const noCode = "no_code"

// callback completes a browser login with an authorization code or a previously posted ID token.
func (m *method) callback(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	ctx = withTurns(ctx, rq)
	f, err := m.resumeFlow(ctx, rq)
	if err != nil {
		return nil, err
	}
	switch {
	case !f.attempt.matchesClientNonce(rq.Text("client_nonce")):
		return nil, engine.Invalid("invalid client_nonce")
	case !engine.AddressAllowed(f.role.BoundCIDRs, rq.Client.Address):
		return nil, engine.ErrForbidden
	}
	u, err := f.user(ctx, m)
	if err != nil {
		return f.reject(err)
	}
	if bound := f.role.Bounds.Subject; bound != "" && bound != u.claims.text("sub") {
		return f.reject(engine.Invalid("sub claim does not match bound subject"))
	}
	rs, err := f.role.loginResponse(ctx, rq, f.attempt.Role, u.claims)
	if err != nil {
		return f.reject(err)
	}
	rs.Login.JWT = u.barredToken
	f.attempt.finish(rq.Storage)
	tidy(rq)
	return rs, nil
}

// user returns the verified user, from a code exchange or from the posted ID token.
func (f *flow) user(ctx context.Context, m *method) (user, error) {
	switch code := f.rq.Text("code"); {
	case code != "" && code != noCode:
		return m.exchange(ctx, f, code)
	case f.rq.Text("error") != "":
		return user{}, engine.Invalid("%s",
			truncate(loginFailed+" The provider answers: "+f.rq.Text("error")+" "+f.rq.Text("error_description")))
	}
	return f.postedUser(ctx)
}

// reject marks the attempt as finished and returns err after that write has committed. Errors other
// than fsm.Invalid, such as an unreachable provider, leave the attempt open for a retry.
func (f *flow) reject(err error) (*engine.Response, error) {
	var coded *fsm.Error
	if !errors.As(err, &coded) || coded.Code != fsm.Invalid {
		return nil, err
	}
	f.attempt.finish(f.rq.Storage)
	tidy(f.rq)
	return &engine.Response{Then: func(context.Context, *engine.Request) (*engine.Response, error) {
		return nil, err
	}}, nil
}

// callbackPost handles the form that the browser posts with response_mode=form_post. It responds
// with a page that continues to callback. A code is embedded in that page. An ID token is verified
// and stored until the callback.
func (m *method) callbackPost(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	ctx = withTurns(ctx, rq)
	c, err := loadConfig(rq)
	switch {
	case c == nil:
		return nil, cmp.Or(err, engine.Invalid(loginFailed+" Could not load configuration."))
	case c.Client.Mode != modeFormPost:
		return &engine.Response{Status: 405}, nil
	}
	f, err := m.resumeFlow(ctx, rq)
	if err != nil {
		return errorPage(err)
	}
	code := rq.Text("code")
	switch text := rq.Text("id_token"); {
	case code != "":
	case rq.Text("error") != "":
		return errorPage(engine.Invalid("%s",
			truncate(loginFailed+" The provider answers: "+rq.Text("error")+" "+rq.Text("error_description"))))
	case text == "":
		return errorPage(errNoCodeOrToken)
	default:
		if _, err := f.verify(ctx, text); err != nil {
			return errorPage(err)
		}
		sealed, err := rq.Seal(postedLabel, []byte(text))
		if err != nil {
			return nil, err
		}
		rq.Storage.Put(f.attempt.key(postedPrefix), sealed)
		tidy(rq)
		code = noCode
	}
	return continuePage(rq, f.attempt, code)
}

var errNoCodeOrToken = engine.Invalid(loginFailed + " No code or id_token received.")

// flow holds the context of one callback request.
type flow struct {
	rq       *engine.Request
	config   *config
	role     *role
	attempt  *attempt
	source   *keySource
	provider *provider
}

// resumeFlow loads the attempt, the role and the provider for the request's state parameter.
func (m *method) resumeFlow(ctx context.Context, rq *engine.Request) (*flow, error) {
	c, err := loadConfig(rq)
	switch {
	case c == nil:
		return nil, cmp.Or(err, engine.Invalid(loginFailed+" Could not load configuration."))
	case !c.oidcEnabled():
		return nil, engine.Invalid("OIDC login is not configured for this mount")
	}
	f := &flow{rq: rq, config: c}
	if f.attempt, err = openAttempt(rq); err != nil {
		return nil, err
	}
	if f.role, err = loadRole(rq, f.attempt.Role); err != nil {
		return nil, err
	}
	if f.role == nil || f.role.Type != typeOIDC {
		return nil, engine.Invalid(loginFailed + " Role could not be found")
	}
	if f.source, err = m.keySource(rq.Outside, c); err != nil {
		return nil, err
	}
	f.provider, err = f.source.getProvider(ctx)
	return f, err
}

// postedUser returns the user of the ID token that callbackPost has stored.
func (f *flow) postedUser(ctx context.Context) (user, error) {
	sealed, ok := f.rq.Storage.Find(f.attempt.key(postedPrefix))
	if !ok {
		return user{}, errNoCodeOrToken
	}
	text, err := f.rq.Open(postedLabel, sealed)
	if err != nil {
		return user{}, err
	}
	t, err := f.verify(ctx, string(text))
	if err != nil {
		return user{}, err
	}
	return newUser(t.claims, string(text)), nil
}
