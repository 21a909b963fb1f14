package jwt

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	jose "github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

// exchange is the cached result of a code exchange. A provider accepts a code only once, but a
// client may repeat its request.
type exchange struct {
	code  digest
	user  user
	err   error // a permanent rejection
	until time.Time
}

// user is what a provider has stated about the user of a browser login.
type user struct {
	claims claims
	// barredToken is the ID token if it has idtoken.NoLoginClaim. It logs in at other clusters than its own.
	barredToken string
}

// newUser returns the user of a verified ID token.
func newUser(c claims, idToken string) user {
	if _, marked := c[idtoken.NoLoginClaim]; marked {
		return user{claims: c, barredToken: idToken}
	}
	return user{claims: c}
}

func (u user) clone() user { return user{maps.Clone(u.claims), u.barredToken} }

// exchangeKey identifies the exchange of one attempt.
type exchangeKey struct {
	owner   namespace.ID
	attempt digest
}

func (k exchangeKey) team() namespace.ID { return k.owner }

// exchangeTTL is how long an exchange is cached.
const exchangeTTL = time.Minute

// exchange returns the user for an authorization code. A node accepts only one code per attempt.
func (m *method) exchange(ctx context.Context, f *flow, code string) (user, error) {
	if f.config.implicitFlow() {
		return user{}, engine.Invalid(loginFailed + " A code was received, but oidc_response_types is id_token.")
	}
	key, sum := exchangeKey{f.rq.Outside.Team(), digestOf(f.rq.Mount.UUID, f.attempt.derive("key"))}, digestOf(code)
	if x, ok := m.exchanges.get(key); ok && x.until.After(m.clock()) {
		if x.code != sum {
			return user{}, errState
		}
		return x.user.clone(), x.err
	}
	// A burst may evict the entry before the handler runs again.
	u, err := engine.Once(f.rq, "code exchange", func() (user, error) { return f.redeemCode(ctx, code) })
	var refused *fsm.Error
	if err == nil || errors.As(err, &refused) && refused.Code == fsm.Invalid {
		m.exchanges.add(key, &exchange{sum, u, err, m.clock().Add(exchangeTTL)})
	}
	return u.clone(), err
}

// redeemCode exchanges a code at the provider and verifies the returned ID token.
func (f *flow) redeemCode(ctx context.Context, code string) (user, error) {
	secret, err := f.rq.Open(secretLabel, f.config.Client.Secret)
	if err != nil {
		return user{}, err
	}
	client := oidc.ClientContext(ctx, f.source.client)
	got, err := f.config.oauthConfig(f.provider, f.role, f.attempt.Redirect, string(secret)).Exchange(client, code,
		oauth2.VerifierOption(f.attempt.verifier()))
	if err != nil {
		return user{}, exchangeFailure(err)
	}
	text, ok := got.Extra("id_token").(string)
	if !ok {
		return user{}, engine.Invalid(loginFailed + " Error exchanging oidc code: the provider returned no id_token.")
	}
	t, err := f.verify(ctx, text)
	if err != nil {
		return user{}, err
	}
	for name, value := range map[string]string{"at_hash": got.AccessToken, "c_hash": code} {
		if err := t.checkHash(name, value); err != nil {
			return user{}, engine.Invalid("%v", err)
		}
	}
	u := newUser(t.claims, text)
	u.claims, err = f.addUserInfo(client, u.claims, got)
	return u, err
}

// exchangeFailure classifies err as a rejected code or an unreachable provider.
func exchangeFailure(err error) error {
	var retrieveErr *oauth2.RetrieveError
	if !errors.As(err, &retrieveErr) || retrieveErr.Response == nil || retrieveErr.Response.StatusCode >= 500 {
		return unreachable("the token request to the OpenID provider failed", err)
	}
	reason := retrieveErr.Response.Status
	if retrieveErr.ErrorCode != "" {
		reason = fmt.Sprintf("%s %s", retrieveErr.ErrorCode, retrieveErr.ErrorDescription)
	}
	return engine.Invalid("%s Error exchanging oidc code: %q.", loginFailed, truncate(reason))
}

// verify checks the signature and claims of an ID token, and that it belongs to this attempt.
func (f *flow) verify(ctx context.Context, text string) (*verifiedToken, error) {
	const failed = "Token verification failed. "
	t, err := verify(ctx, f.source, text, f.config.algorithms([]jose.SignatureAlgorithm{jose.RS256}))
	if err != nil {
		return nil, badRequest(failed, err)
	}
	want := idTokenValidator{
		issuer: f.provider.issuer, client: f.config.Client.ID, nonce: f.attempt.nonce(),
		audiences: f.role.Bounds.Audiences, maxAge: f.role.Browser.MaxAge,
	}
	if err := want.validate(t.claims, f.rq.RealNow()); err != nil {
		return nil, badRequest(failed, err)
	}
	if bound := f.config.BoundIssuer; bound != "" && bound != t.text("iss") {
		return nil, engine.Invalid(failed + "invalid issuer (iss) claim")
	}
	delete(t.claims, "nonce")
	return t, nil
}

// checkHash verifies the optional at_hash or c_hash claim against the access token or code.
func (t *verifiedToken) checkHash(name, value string) error {
	v, ok := t.claims[name]
	if !ok || value == "" {
		return nil
	}
	if v != any(leftHalfHash(t.algorithm, value)) {
		return fmt.Errorf("the %s claim of the ID token does not match", name)
	}
	return nil
}

// leftHalfHash returns the left half of the hash of text, in the format of at_hash and c_hash.
func leftHalfHash(alg jose.SignatureAlgorithm, text string) string {
	h := algorithms[alg].New()
	io.WriteString(h, text)
	sum := h.Sum(nil)
	return base64.RawURLEncoding.EncodeToString(sum[:len(sum)/2])
}

// addUserInfo adds the claims from the provider's userinfo endpoint, if it has one. Claims that
// describe the ID token itself are never replaced. If the endpoint fails, the login continues
// without the additional claims.
func (f *flow) addUserInfo(client context.Context, c claims, got *oauth2.Token) (claims, error) {
	if f.provider.UserInfoEndpoint() == "" || got.AccessToken == "" {
		return c, nil
	}
	info, err := f.provider.UserInfo(client, oauth2.StaticTokenSource(got))
	if remote.NotAsked(err) || remote.IsTooLong(err) { // the endpoint has not failed, and may have the groups
		return nil, engine.Unreachable("the userinfo endpoint of the OpenID provider %s", remote.Reason(err))
	}
	if err != nil {
		return c, client.Err()
	}
	var raw json.RawMessage
	if info.Claims(&raw) != nil {
		return c, nil
	}
	if err := reserveForClaims(client, raw); err != nil {
		return nil, err
	}
	more, err := parseClaims(raw)
	if err != nil || more.text("sub") != c.text("sub") {
		return c, nil // malformed, or about another user
	}
	for name, v := range more {
		switch name {
		case "iss", "sub", "aud", "exp", "nbf", "iat", "azp", "auth_time", "acr", "amr":
		default:
			c[name] = v
		}
	}
	return c, nil
}
