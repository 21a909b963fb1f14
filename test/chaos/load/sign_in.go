package load

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"net/http"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	providerPath           = "identity/oidc/provider/default"
	agentID, agentRedirect = "id-of-agent", "https://agent.example/callback"
	codeVerifier           = "the-verifier-of-all-codes-in-a-chaos-run-0123456789"
	resourceURI            = "https://tools.example/mcp"
)

// prepareSignIn writes a client and a resource, unless the servers are of a release without a provider.
// The people are those of prepareApprovals.
func (l *Load) prepareSignIn(ctx context.Context) error {
	r, err := l.sendUntilAnswered(ctx, 0, request{method: "GET", path: providerPath, token: l.cfg.Root})
	if err != nil || r.outcome != history.Applied {
		return err
	}
	l.hasProvider = true
	_, err = l.prepare(ctx,
		post("identity/oidc/key/agent", map[string]any{"algorithm": "EdDSA", "allowed_client_ids": "*"}),
		post("identity/oidc/client/agent", map[string]any{
			"client_id": agentID, "client_type": "public", "redirect_uris": agentRedirect, "assignments": "allow_all", "key": "agent",
		}),
		post("sys/grove/oauth2/resources/tools", map[string]any{"uri": resourceURI, "clients": "agent", "policies": "staff"}),
	)
	return err
}

// authorize returns a code for a sign-in or a consent, or "".
func (it *item) authorize(k history.Kind, login string, isConsent bool) string {
	challenge := sha256.Sum256([]byte(codeVerifier))
	body := map[string]any{
		"client_id": agentID, "redirect_uri": agentRedirect, "response_type": "code", "scope": "openid",
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	}
	if isConsent {
		body["resource"] = resourceURI
		body["scope"], body["approved_scope"] = "staff", "staff"
	}
	return it.send(k, request{method: "POST", path: providerPath + "/authorize", token: login, body: body}).body.Code
}

func redemptionOf(code string) request {
	return post(providerPath+"/token", map[string]any{
		"grant_type": "authorization_code", "code": code, "code_verifier": codeVerifier,
		"client_id": agentID, "redirect_uri": agentRedirect,
	})
}

// logInPerson returns a new login, or "".
func (it *item) logInPerson() string {
	if !it.hasProvider {
		return ""
	}
	r := it.send(history.ManageItem, staffLogin("requester"))
	return r.token()
}

// authorizationCode is the item of a code.
type authorizationCode struct {
	*item
	value string
}

// newCode obtains a code with a new login. It returns nil if there is none.
func (c *client) newCode() *authorizationCode {
	it := c.newItem(history.AuthorizationCode)
	it.Uses = 1
	login := it.logInPerson()
	if login == "" {
		return nil
	}
	value := it.authorize(history.IssueItem, login, it.rand.IntN(2) == 0)
	if value == "" {
		return nil
	}
	return &authorizationCode{it, value}
}

// race redeems the code on all nodes at once.
func (a *authorizationCode) race() { a.try(history.UseItem, redemptionOf(a.value)) }

// redeemCode redeems a code a moment after its issue, so that a fault may come between. Half of the rounds
// begin with one redemption, which must succeed. All nodes then race for the code.
func (c *client) redeemCode(ctx context.Context) func() {
	a := c.newCode()
	if a == nil {
		return nil
	}
	a.tryOnce(history.MisuseItem, lookupSelf(a.value))
	task.Sleep(ctx, 2*itemPause)
	if a.rand.IntN(2) == 0 {
		a.tryOnce(history.UseItem, redemptionOf(a.value))
	}
	a.race()
	return a.race
}

// useAccessTokens obtains a sign-in and a consent with one login, and presents them on all nodes at their
// entrances and at others. Half of the rounds then revoke the login.
func (c *client) useAccessTokens(ctx context.Context) func() {
	it := c.newItem(history.AccessTokens)
	login := it.logInPerson()
	if login == "" {
		return nil
	}
	obtain := func(k history.Kind, isConsent bool) string {
		code := it.authorize(history.ManageItem, login, isConsent)
		if code == "" {
			return ""
		}
		r := it.send(k, redemptionOf(code))
		return r.token()
	}
	signIn := obtain(history.ManageItem, false)
	if signIn == "" {
		return nil
	}
	consent := obtain(history.IssueItem, true)
	if consent == "" {
		return nil
	}
	tryAll := func() {
		it.try(history.UseItem, userInfo(signIn))
		it.try(history.UseItem, c.introspection(consent, resourceURI))
		it.tryEach(history.MisuseItem, func() request {
			return []request{
				lookupSelf(signIn), lookupSelf(consent), userInfo(consent), exchangeOf(consent),
				c.introspection(signIn, agentID), c.introspection(consent, "https://other.example"),
			}[it.rand.IntN(6)]
		})
	}
	tryAll()
	if it.rand.IntN(2) == 0 && it.insist(ctx, history.EndItem, "auth/token/revoke", map[string]any{"token": login}) {
		tryAll()
	}
	return tryAll
}

func userInfo(token string) request {
	return request{method: "GET", path: providerPath + "/userinfo", header: http.Header{"Authorization": {"Bearer " + token}}}
}

// introspection counts an inactive token as a refusal.
func (c *client) introspection(token, audience string) request {
	return request{
		method: "POST", path: "sys/grove/oauth2/introspect", token: c.cfg.Root,
		body:      map[string]any{"token": token, "audience": audience},
		interpret: func(r *response) { r.refuseUnless(r.body.Active, "the token is inactive") },
	}
}
