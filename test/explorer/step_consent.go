package explorer

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// The only client is public. The shop is the only resource, and billing is an AppRole without one.
const (
	providerPath, resourcePath = "identity/oidc/provider/default/", "sys/grove/oauth2/resources/shop"
	clientName, clientID       = "agent", "id-of-agent"
	redirectURI                = "https://agent.example/callback"
	codeVerifier               = "the-verifier-of-all-codes-in-the-scripts-0123456789"
	shopRole, billingRole      = "shop", "billing"

	codeTTL, accessTTL = time.Minute, 30 * time.Minute
)

var offeredPolicies = []string{"admin", "auditor", "operator", "staff"}

// accessKind tells the access tokens of the OIDC provider apart. It is "" for all other tokens.
type accessKind string

const (
	signIn    accessKind = "sign-in"
	consent   accessKind = "consent"
	exchanged accessKind = "exchanged consent"
)

// home returns a request at the place for which t is meant.
func (t *token) home() access { return access{atShop: t.kind == consent, atUserInfo: t.kind == signIn} }

// isConfinedFrom reports whether the kind of t excludes it from the place of a request.
func (t *token) isConfinedFrom(a access) bool {
	return a.atUserInfo != (t.kind == signIn) || (t.kind == consent && !a.atShop)
}

// isDetached reports whether t is an access token that has lost its login.
func (t *token) isDetached() bool { return t.kind != "" && (t.parent == nil || t.parent.isDetached()) }

func setUpProvider(s *apitest.Server) {
	for _, name := range []string{shopRole, billingRole} {
		write(s, "auth/approle/role/"+name, object{"role_id": name})
		write(s, "auth/approle/role/"+name+"/custom-secret-id", object{"secret_id": "secret-of-" + name})
	}
	write(s, "identity/oidc/client/"+clientName, object{
		"client_id": clientID, "client_type": "public", "redirect_uris": redirectURI, "assignments": "allow_all",
		"key": "main", "access_token_ttl": accessTTL.String(),
	})
	write(s, resourcePath, object{
		"uri": shopAudience, "clients": clientName, "policies": offeredPolicies, "approle": shopRole, "ttl": accessTTL.String(),
	})
}

// code is an authorization code.
type code struct {
	name, value string
	by          *key
	kind        accessKind
	scope       []string // the policies that the person has approved
	end         time.Time
	ended       bool // by a redemption, and by every way back
}

// endCodes ends the codes of the logins that match.
func (m *model) endCodes(matches func(login *token) bool) {
	for _, c := range m.codes {
		c.ended = c.ended || matches(c.by.token)
	}
}

// codeRefusal returns the reason why the server must not redeem c.
func (m *model) codeRefusal(c *code) reason {
	if c.ended || m.now.After(c.end) {
		return codeEnded
	}
	return m.refusal(&key{token: c.by.token}, access{free: true})
}

// consentStep draws the next part of the latest flow. At times, the administrator comes between
// a code and its redemption.
func consentStep(g *generator) step {
	var latest *code
	if n := len(g.w.codes); n > 0 {
		latest = g.w.codes[n-1]
	}
	isPending := latest != nil && g.w.codeRefusal(latest) == admitted
	isConsent := func(k *key) bool { return isPlainKey(k) && k.token.kind == consent }
	switch n := g.IntN(100); {
	case isPending && n < 20:
		return pick(g, treeLockStep(g, latest.by.name), revocationStep(g, latest.by.name), restoreStep(g), switchStep(g))
	case isPending:
		return redemptionStep(latest.name, g.percent(20))
	case n < 70 && slices.ContainsFunc(g.w.keys, isConsent):
		if g.percent(20) {
			return withdrawalStep()
		}
		return serverExchangeStep(g.key(isConsent), pick(g, shopRole, shopRole, shopRole, billingRole))
	}
	return authorizationStep(g)
}

func authorizationStep(g *generator) step {
	kind := pick(g, signIn, consent, consent)
	asked := pick(g, offeredPolicies, []string{"staff"}, []string{"staff", "guarded", "default"}, []string{"admin", "auditor"})
	text := "signs in to the client"
	if kind == consent {
		text = fmt.Sprint("consents to the policies ", asked)
	}
	atOnce := g.percent(70) // few codes would otherwise get as far as a token
	if atOnce {
		text += ", and the client redeems the code"
	}
	authorize := func(actor string) step {
		return holderStep(actor, text, func(w *world, by *key) {
			if c := w.authorize(by, kind, asked); c != nil && atOnce {
				w.redeem(c, codeVerifier)
			}
		})
	}
	if g.percent(15) {
		return authorize(g.actor(0))
	}
	return personStep(g, func(string) bool { return true }, authorize)
}

// authorize sends the requests of the pages. A consent approves what the preview has shown. It
// returns nil after a refusal.
func (w *world) authorize(by *key, kind accessKind, asked []string) *code {
	challenge := sha256.Sum256([]byte(codeVerifier))
	fields := object{
		"client_id": clientID, "redirect_uri": redirectURI, "response_type": "code", "scope": "openid",
		"code_challenge": base64.RawURLEncoding.EncodeToString(challenge[:]), "code_challenge_method": "S256",
	}
	c := &code{name: fmt.Sprint("a", w.stepNumber), by: by, kind: kind, scope: []string{}, end: w.now.Add(codeTTL)}
	send := func(name string, effect func(envelope)) bool {
		return w.perform(&action{
			name: name, by: by, call: post(providerPath+"authorize", fields).as(by.value),
			forbidden: func() reason { return refuseIf(!by.token.isOwnLogin(), notOwnLogin) },
			effect:    func(e envelope) *key { effect(e); return nil },
		})
	}
	if kind == consent {
		fields["resource"], fields["scope"] = shopAudience, strings.Join(asked, " ")
		approve := func(e envelope) {
			fields["approved_scope"], fields["approved_until"] = e.Consent.Scope, e.Consent.ExpireTime
			c.scope = narrowNames(narrowNames(offeredPolicies, asked), append(c.scope, strings.Fields(e.Consent.Scope)...))
		}
		if !send("preview a consent", approve) {
			return nil
		}
	}
	if !send("obtain a code", func(e envelope) { c.value = e.Code }) {
		return nil
	}
	w.codes = append(w.codes, c)
	w.outcome += " " + c.name
	return c
}

func redemptionStep(name string, wrongVerifier bool) step {
	text, verifier := "the client redeems "+name, codeVerifier
	if wrongVerifier {
		text += " with another verifier"
		verifier += "0"
	}
	return step{text: text, byHolder: true, play: func(w *world) {
		if i := slices.IndexFunc(w.codes, func(c *code) bool { return c.name == name }); i >= 0 {
			w.redeem(w.codes[i], verifier)
		}
	}}
}

// redeem sends a code to the token endpoint. A wrong verifier spends it too.
func (w *world) redeem(c *code, verifier string) {
	why := w.codeRefusal(c)
	if why == admitted {
		why = refuseIf(verifier != codeVerifier, lacksVerifier)
	}
	r := w.sendAsStep(c.redemption(verifier))
	c.ended = c.ended || r.ok() || why == lacksVerifier
	if w.judge("redeem a code", c.by, why, r.ok()) {
		w.addAccessToken(c.token(&w.model), r.envelope())
	}
}

func (c *code) redemption(verifier string) call {
	return postForm(providerPath+"token", url.Values{
		"grant_type": {"authorization_code"}, "code": {c.value}, "code_verifier": {verifier},
		"client_id": {clientID}, "redirect_uri": {redirectURI},
	})
}

// checkCodes tries each redemption that the model refuses.
func (w *world) checkCodes() {
	for _, c := range w.codes {
		if why := w.codeRefusal(c); why != admitted {
			w.judge("redeem a code", c.by, why, w.send(c.redemption(codeVerifier)).ok())
		}
	}
}

// token returns the most that the redemption of c may yield.
func (c *code) token(m *model) *token {
	t := m.accessTokenBelow(c.by.token, c.kind, accessTTL)
	t.scope, t.audience, t.depth = c.scope, []string{clientID}, 0
	if c.kind == consent {
		t.audience, t.actors = []string{shopAudience}, []string{"application:" + clientName}
	}
	return t
}

// accessTokenBelow returns a child with a fixed end. As in any exchange, its ceiling holds in spite of sudo,
// and rate limits count it on its own below a parent with sudo.
func (m *model) accessTokenBelow(parent *token, kind accessKind, ttl time.Duration) *token {
	t := creation{}.token(m, parent, false)
	t.kind = kind
	t.ceiling = parent
	t.end = m.now.Add(ttl)
	t.maxEnd = t.end
	return t
}

func (w *world) addAccessToken(t *token, e envelope) *key {
	e.Auth.Accessor = w.accessorOf(e.AccessToken)
	return w.addToken(t, e)
}

// serverExchangeStep lets an AppRole exchange a consent. Only that of the resource may.
func serverExchangeStep(subject, role string) step {
	return holderStep(subject, "is exchanged by the AppRole "+role, func(w *world, by *key) {
		if by.token.kind != consent { // a shrunk script may give the name to another token
			return
		}
		form := exchangeForm(by.value)
		form["client_id"], form["client_secret"] = []string{role}, []string{"secret-of-" + role}
		w.perform(&action{
			name: "exchange a consent", by: by, call: postForm(tokenEndpoint, form), access: access{atShop: true},
			forbidden: func() reason { return refuseIf(role != shopRole, wrongAudience) },
			effect: func(e envelope) *key {
				t := w.accessTokenBelow(by.token, exchanged, time.Hour)
				t.actors = append(slices.Clone(t.actors), "client:"+role)
				return w.addAccessToken(t, e)
			},
		})
	})
}

// withdrawalStep checks all credentials while the resource offers none of the policies that people have granted.
func withdrawalStep() step {
	return adminStep("withdraw the policies", "withdraws the policies of the resource for a moment", func(w *world) bool {
		w.mustAdminister(post(resourcePath, object{"policies": "reader"}))
		w.withdrawn = true
		w.checkAll(false)
		w.mustAdminister(post(resourcePath, object{"policies": offeredPolicies}))
		w.withdrawn = false
		return true
	})
}

// askUserInfo presents a key at the only entrance for the token of a sign-in. That spends nothing.
func (w *world) askUserInfo(k *key, outside bool) {
	r := w.send(get(providerPath+"userinfo").with("Authorization", "Bearer "+k.value).from(outside))
	if !w.judge("userinfo", k, w.refusal(k, access{atUserInfo: true, outside: outside}), r.ok()) {
		return
	}
	var claims struct{ Sub string }
	w.node.check(json.Unmarshal(r.body, &claims))
	if owner := k.token.owner; owner == nil || claims.Sub != owner.id {
		w.fail("userinfo: another owner", "%s has the subject %s", k.name, claims.Sub)
	}
}
