package jwt

import (
	"net/http"
	"strings"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func TestLoginWithJWKS(t *testing.T) {
	w := newTestMount(t).withJWKS(values{"bound_issuer": "", "default_role": "R"})
	w.withRole(values{
		"bound_claims": map[string]any{"team": []any{"ops", "dev"}}, "claim_mappings": map[string]string{"/o/mail": "mail", "none": "none"}, "groups_claim": "groups",
		"token_policies": []string{"p"}, "token_ttl": time.Hour, "token_num_uses": int64(3),
	})
	token := w.jwt(claims{"team": "dev", "o": map[string]any{"mail": "b@x"}, "groups": []string{"g"}})
	l := w.mustLogin(" " + token + "\n")
	if l.Alias != "bob" || l.DisplayName != "bob" || l.Data != "r" || l.TTL != time.Hour || l.NumUses != 3 || len(l.Policies) != 1 {
		t.Errorf("got %+v", l)
	}
	if len(l.Metadata) != 2 || l.Metadata["mail"] != "b@x" || l.Metadata["role"] != "r" {
		t.Errorf("metadata %v", l.Metadata)
	}
	w.Login(values{"jwt": token}) // with the default role
	if n := w.issuer.count("/keys"); n != 1 {
		t.Errorf("keys were fetched %d times, want once", n)
	}
	if ttls, err := w.Renew(l); err != nil || ttls.TTL != time.Hour {
		t.Errorf("renewal: %+v %v", ttls, err)
	}
	w.Must(engine.Delete, "role/r", nil)
	w.RenewalFails(fsm.Invalid, "role r does not exist during renewal", l)
}

func TestRefusedLogins(t *testing.T) {
	w := newTestMount(t)
	w.Refused(fsm.Invalid, "could not load configuration", engine.Write, "login", values{"role": "r", "jwt": "x"})
	w.withJWKS(values{"bound_issuer": w.issuer.url})
	w.Refused(fsm.Invalid, "missing role", engine.Write, "login", values{"jwt": "x"})
	w.Refused(fsm.Invalid, `role "r" could not be found`, engine.Write, "login", values{"role": "R", "jwt": w.jwt(nil)})
	// Without a valid token, the error does not reveal that the role is missing.
	w.Refused(fsm.Invalid, "error validating token: ", engine.Write, "login", values{"role": "R", "jwt": "x"})
	w.withRole(values{"bound_claims": map[string]any{"team": "ops"}, "groups_claim": "groups", "claim_mappings": map[string]string{"level": "level"}})
	w.Refused(fsm.Invalid, "missing token", engine.Write, "login", values{"role": "r"})
	good := claims{"team": "ops", "groups": []string{"g"}}
	w.mustLogin(w.jwt(good))
	now := w.Now.Time().Unix()
	for name, c := range map[string]struct {
		changes claims
		want    string
	}{
		"expired":              {claims{"exp": now - 61}, "error validating token: invalid expiration time (exp)"},
		"too early":            {claims{"nbf": now + 61}, "error validating token: invalid not before (nbf)"},
		"issued in the future": {claims{"nbf": now, "iat": now + 61}, "error validating token: invalid issued at (iat)"},
		"wrong issuer":         {claims{"iss": "https://other"}, "invalid issuer (iss)"},
		"wrong audience":       {claims{"aud": "other"}, "aud claim does not match"},
		"no audience":          {claims{"aud": nil}, "aud claim does not match"},
		"unbound claim":        {claims{"team": "dev"}, `error validating claims: claim "team" does not match`},
		"missing claim":        {claims{"team": nil}, `claim "team" is missing`},
		"no user":              {claims{"sub": nil}, `claim "sub" not found in token`},
		"a number as user":     {claims{"sub": 7}, `claim "sub" could not be converted to string`},
		"an empty user":        {claims{"sub": ""}, "a user name must have 1 to 512"},
		"a long user":          {claims{"sub": strings.Repeat("x", 513)}, "a user name must have 1 to 512"},
		"no groups":            {claims{"groups": nil}, `"groups" claim not found in token`},
		"odd groups":           {claims{"groups": []any{"g", 1}}, "could not be converted to string list"},
		"a mapped number":      {claims{"level": 3}, "error converting claim 'level' to string"},
	} {
		t.Log(name)
		w.loginFails(fsm.Invalid, c.want, sign(jose.RS256, rsaKey(), "k1", w.claims(good).with(c.changes)))
	}
	w.loginFails(fsm.Invalid, "error validating token: error parsing token", rawToken(`{"alg":"none"}`, w.claims(good), nil))
	w.From = "198.51.100.1:1"
	w.withRole(values{"token_bound_cidrs": []string{"192.0.2.0/24"}})
	w.Forbidden("login", values{"role": "r", "jwt": w.jwt(good)})
	w.Write("role/r", values{"user_claim": "sub", "allowed_redirect_uris": []string{"https://x"}})
	w.loginFails(fsm.Invalid, "role with oidc role_type is not allowed", w.jwt(good))
}

// A token with an audience is rejected by a role without bound audiences.
func TestAudienceRequiresBoundAudiences(t *testing.T) {
	w := newTestMount(t).withJWKS(nil)
	w.withRole(values{"bound_audiences": []string{}, "bound_subject": "bob"})
	w.loginFails(fsm.Invalid, "audience claim found in JWT but no audiences bound to the role", w.jwt(nil))
	w.mustLogin(w.jwt(claims{"aud": nil}))
	w.loginFails(fsm.Invalid, "invalid subject (sub)", w.jwt(claims{"aud": nil, "sub": "eve"}))
}

func TestLoginWithStaticKeys(t *testing.T) {
	w := newTestMount(t)
	w.Write("config", values{"jwt_validation_pubkeys": []string{publicPEM(ecKey()), publicPEM(rsaKey())}, "jwt_supported_algs": []string{"ES256"}})
	w.withRole(values{"user_claim": "/who/name", "user_claim_json_pointer": true})
	c := w.claims(claims{"who": map[string]any{"name": "bob"}})
	if l := w.mustLogin(sign(jose.ES256, ecKey(), "any", c)); l.Alias != "bob" {
		t.Errorf("the alias is %q, want bob", l.Alias)
	}
	w.loginFails(fsm.Invalid, "not a JWT signed with one of ES256", sign(jose.RS256, rsaKey(), "", c))
	w.Write("config", values{"jwt_validation_pubkeys": []string{publicPEM(rsaKey())}})
	w.loginFails(fsm.Invalid, "failed to verify id token signature", sign(jose.ES256, ecKey(), "", c))
	w.mustLogin(sign(jose.PS384, rsaKey(), "", c))
}

// A new key works immediately. A withdrawn key works only until the cache is refreshed.
func TestRotation(t *testing.T) {
	w := newTestMount(t).withJWKS(nil).withRole(nil)
	old := w.jwt(nil)
	w.mustLogin(old)
	w.issuer.publish("k2", otherRSA().Public())
	fresh := sign(jose.RS256, otherRSA(), "k2", w.claims(nil))
	w.mustLogin(fresh)
	w.loginFails(fsm.Invalid, "failed to verify id token signature", old)
	before := w.issuer.count("/keys")
	for range 20 { // any client can send such tokens
		w.loginFails(fsm.Invalid, "failed to verify id token signature", sign(jose.RS256, rsaKey(), "k3", w.claims(nil)))
	}
	if n := w.issuer.count("/keys") - before; n > refreshBurst {
		t.Errorf("unknown keys caused %d fetches, at most %d are allowed", n, refreshBurst)
	}
	w.mustLogin(fresh)
	w.issuer.publish("k1", rsaKey().Public())
	w.issuer.advance(refreshEvery)
	w.mustLogin(old)
	w.issuer.publish("k2", otherRSA().Public()) // the first is withdrawn
	w.issuer.advance(keysTTL)
	w.loginFails(fsm.Invalid, "failed to verify id token signature", old)
}

// A new configuration does not use the cached keys of the previous one.
func TestConfigurationsDoNotMix(t *testing.T) {
	w := newTestMount(t).withJWKS(nil).withRole(nil)
	w.mustLogin(w.jwt(nil))
	other := newIssuer(t)
	other.publish("k1", otherRSA().Public())
	w.Write("config", values{"jwks_url": other.url + "/keys", "jwks_ca_pem": other.ca})
	w.loginFails(fsm.Invalid, "failed to verify id token signature", w.jwt(nil))
	w.mustLogin(sign(jose.RS256, otherRSA(), "k1", w.claims(nil)))
}

// While the JWKS server fails, logins use stale keys, and get a 503 once those are too old. The
// failure is cached.
func TestUnreachable(t *testing.T) {
	w := newTestMount(t).withJWKS(nil).withRole(nil)
	w.issuer.setOverride(func(rw http.ResponseWriter, r *http.Request) { http.Error(rw, "down", 500) })
	w.issuer.advance(keysTTL)
	w.mustLogin(w.jwt(nil))
	w.issuer.advance(maxStaleAge)
	before := w.issuer.count("/keys")
	for range 5 {
		w.loginFails(fsm.Unavailable, "the token signing keys cannot be fetched: the server answers with status 500", w.jwt(nil))
	}
	if n := w.issuer.count("/keys") - before; n != 1 {
		t.Errorf("a host that fails was asked %d times in a moment, want once", n)
	}
	w.issuer.setOverride(nil)
	w.issuer.advance(failureBackoff)
	w.mustLogin(w.jwt(nil))
}

func TestRoleAdmitsUnverifiedConfirmation(t *testing.T) {
	w := newTestMount(t).withJWKS(nil).withRole(nil)
	unverifiable := []any{claims{"jkt": "key"}, claims{"jwk": claims{"kty": "EC"}}, claims{}, "text"}
	for _, cnf := range unverifiable {
		w.loginFails(fsm.Invalid, "set allow_unverified_cnf=true", w.jwt(claims{"cnf": cnf}))
	}

	allow := values{"role_type": "jwt", unverifiedCNFField: true}
	rq := w.Request(engine.Write, "role/r", values{"name": "r", "role_type": "jwt", unverifiedCNFField: true})
	rq.SupportsVersion = func(version uint32) bool { return version < unverifiedCNFVersion }
	_, err := writeRole(t.Context(), rq)
	w.Fails(fsm.Invalid, "needs cluster version 10", err)

	w.Write("role/r", allow)
	w.Write("role/r", values{"role_type": "jwt"})
	w.Is(w.Must(engine.Read, "role/r", nil), unverifiedCNFField, true)
	for _, cnf := range unverifiable {
		if l := w.mustLogin(w.jwt(claims{"cnf": cnf})); l.BindCertificate {
			t.Errorf("cnf %v: got a bound login, want an unbound one", cnf)
		}
	}
	l := w.mustLogin(w.jwt(claims{"cnf": claims{"jkt": "key", "x5t#S256": "print"}}))
	if !l.BindCertificate || l.Thumbprint != "print" {
		t.Errorf("got %+v, want a login that is bound to the thumbprint", l)
	}
	for _, malformed := range []any{"", 7, nil} {
		w.loginFails(fsm.Invalid, "not the thumbprint", w.jwt(claims{"cnf": claims{"x5t#S256": malformed}}))
	}
}
