package httpapi

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/idtoken"
)

// newIssuer returns a server with the key "k" and the role "r" for the audience "shop".
func newIssuer(t *testing.T) *server {
	t.Helper()
	s := newServer(t)
	s.post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA"}).refused(400, "cluster version")
	s.raiseClusterVersion()
	s.post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).want(200)
	s.post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "shop", "verification_ttl": "1h"}).want(204)
	s.post(rootID, "identity/oidc/role/r", obj{"key": "k", "client_id": "shop"}).want(204)
	return s
}

func (s *server) identityToken(id string) string {
	s.Helper()
	return s.get(id, "identity/oidc/token/r").want(200).text("data.token")
}

func (s *server) introspectJWT(jwt string) *answer {
	s.Helper()
	return s.post(rootID, "identity/oidc/introspect", obj{"token": jwt, "client_id": "shop"}).want(200)
}

func TestIdentityTokenClaims(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	template := `{"user":{"team":{{token.meta.team}}}, "none": {{identity.entity.metadata.x}}, "p": {{ token.policies }}, "nbf": {{time.now.minus.1m}}}`
	s.post(rootID, "identity/oidc/role/r", obj{"template": base64.StdEncoding.EncodeToString([]byte(template))}).want(204)
	s.get(rootID, "identity/oidc/role/r").is("data", obj{"key": "k", "client_id": "shop", "ttl": 300, "template": template})
	team := `"},"sub":"admin","x":{"{{time.now}}":"`
	child := s.post(s.token(obj{"ttl": "2m"}), "auth/token/create", obj{"ttl": "1h", "meta": obj{"team": team}}).want(200)
	jwt, now := s.identityToken(child.text("auth.client_token")), s.clock.Unix()
	s.post(rootID, "sys/grove/oauth2/introspect", obj{"token": jwt}).is("active", true).
		is("iss", "https://grove.example/v1/identity/oidc").is("sub", child.text("auth.accessor")).is("aud", "shop").
		is("exp", now+120).is("nbf", now-60).is("user.team", team).is("none", "").is("p", arr{"root"})
	s.post(rootID, "sys/grove/oauth2/revoke", obj{"token": jwt}).want(400).is("error", "unsupported_token_type")
}

func TestIdentityTokenIntrospection(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	id := s.token(obj{"meta": obj{"team": "a"}, "num_uses": 3})
	jwt, ofRoot := s.identityToken(id), s.identityToken(rootID)
	s.introspectJWT(jwt).is("active", true)
	s.wantUses(id, 2)
	s.post(rootID, "identity/oidc/introspect", obj{"token": jwt, "client_id": "other"}).is("active", false)
	parts, rootClaims := strings.Split(jwt, "."), strings.Split(ofRoot, ".")[1]
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))
	for _, invalid := range []string{"", "a.b.c", parts[0] + "." + rootClaims + "." + parts[2], unsigned + "." + rootClaims + "."} {
		s.introspectJWT(invalid).is("active", false)
	}
	s.post(rootID, "sys/grove/locks/l", obj{"filter": `meta.team == "a"`}).want(200)
	s.introspectJWT(jwt).is("active", false).is("error", "the subject's token is locked")
	s.delete(rootID, "sys/grove/locks/l").want(204)
	s.introspectJWT(jwt).is("active", true)
	s.post(id, "auth/token/revoke-self", nil).want(204)
	s.introspectJWT(jwt).is("active", false)
	s.clock = s.clock.Add(5 * time.Minute)
	s.introspectJWT(ofRoot).is("active", false)
}

func TestIdentityKeyRotation(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	s.store.lagging = true
	rotator := &idtoken.Rotator{Store: s.store, Sealer: s.keys, Now: s.store.now, Log: func(text string, args ...any) { t.Error(text, args) }}
	wantKeysAfter := func(d time.Duration, want int) {
		t.Helper()
		s.clock = s.clock.Add(d)
		rotator.RotateDue(t.Context())
		rotator.RotateDue(t.Context()) // sees the same state, and must have no effect
		if a := s.get("", "identity/oidc/.well-known/keys").want(200); strings.Count(a.raw, `"kid"`) != want || strings.Contains(a.raw, `"d"`) {
			t.Fatalf("got %s, want %d public keys", a.raw, want)
		}
	}
	wantKeysAfter(24*time.Hour-time.Second, 2)
	jwt := s.identityToken(rootID)
	wantKeysAfter(time.Second, 3)
	s.introspectJWT(jwt).is("active", true)
	wantKeysAfter(time.Hour, 2)

	jwt = s.identityToken(rootID)
	s.post(rootID, "identity/oidc/key/k/rotate", obj{"verification_ttl": 0}).want(204)
	s.introspectJWT(jwt).is("active", false)
	for _, algorithm := range []string{"ES256", "ES384", "ES512"} {
		jwt = s.identityToken(rootID)
		s.post(rootID, "identity/oidc/key/k", obj{"algorithm": algorithm}).want(204)
		s.introspectJWT(jwt).is("active", true)
		s.introspectJWT(s.identityToken(rootID)).is("active", true)
	}
}

func TestIdentityRefusals(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	for _, tc := range []struct{ path, field, value, want string }{
		{"config", "issuer", "https://a/b", "invalid issuer"},
		{"config", "issuer", "https://user@a", "invalid issuer"},
		{"key/k", "algorithm", "HS256", "unknown signing algorithm"},
		{"key/k", "rotation_period", "59s", "at least one minute"},
		{"key/k", "rotation_period", "1m", "10x"},
		{"key/k", "verification_ttl", "1m", "verification_ttl: r"},
		{"key/k/rotate", "verification_ttl", "241h", "10x"},
		{"role/a*", "key", "k", "invalid name"},
		{"role/r", "key", "x", "cannot find key"},
		{"role/r", "ttl", "2h", "verification_ttl"},
		{"role/r", "ttl", "0", "at least one second"},
		{"role/r", "client_id", "a\n", "printable"},
		{"role/r", "template", `{"Sub": 1}`, "not allowed"},
		{"role/r", "template", `{{token.meta}}`, "template JSON"},
		{"role/r", "template", `{ {{token.meta.a}}: 1}`, "template JSON"},
		{"role/r", "template", `{"a": "{{token.meta.a}}"}`, "template JSON"},
		{"role/r", "template", `{"a": {{token.id}}}`, "unknown template parameter"},
	} {
		s.post(rootID, "identity/oidc/"+tc.path, obj{tc.field: tc.value}).refused(400, tc.want)
	}
	s.get(s.tokenWithPolicy(everythingButSudo, obj{"type": "batch"}), "identity/oidc/token/r").refused(400, "service token")
	s.post(rootID, "identity/oidc/role/r", obj{"client_id": "other"}).want(204)
	s.get(rootID, "identity/oidc/token/r").refused(400, "allowed client ID")
	s.delete(rootID, "identity/oidc/role/r").want(204)

	s.store.lagging = true // the deletion does not see the new role
	s.post(rootID, "identity/oidc/role/new", obj{"key": "k"}).want(204)
	s.delete(rootID, "identity/oidc/key/k").refused(400, "these roles: new")
}

func TestPublicDocumentsMayBeCached(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	wantCaching := func(path, want string) {
		t.Helper()
		if got := s.get("", path).want(200).header.Get("Cache-Control"); got != want {
			t.Errorf("%s: Cache-Control is %q, want %q", path, got, want)
		}
	}
	const keys = "identity/oidc/.well-known/keys"
	wantCaching("identity/oidc/.well-known/openid-configuration", "max-age=3600")
	wantCaching(".well-known/oauth-authorization-server", "max-age=3600")
	wantCaching(keys, "max-age=300")
	s.clock = s.clock.Add(24*time.Hour - 40*time.Second)
	wantCaching(keys, "max-age=40")
	s.delete(rootID, "identity/oidc/role/r").want(204)
	s.delete(rootID, "identity/oidc/key/k").want(204)
	wantCaching(keys, "no-store")
}

func TestTemplateOffsets(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	for offset, want := range map[string]int64{"plus.1d": 86400, "minus.2d": -172800, "plus.3600": 3600, "minus.60": -60, "plus.1.5h": 5400, "plus.0": 0} {
		s.post(rootID, "identity/oidc/role/r", obj{"template": `{"t": {{time.now.` + offset + `}}}`}).want(204)
		s.post(rootID, "sys/grove/oauth2/introspect", obj{"token": s.identityToken(rootID)}).is("t", s.clock.Unix()+want)
	}
	for _, offset := range []string{"plus.", "plus.d", "times.1h", "plus.99999999999999999999", "minus.999999d"} {
		s.post(rootID, "identity/oidc/role/r", obj{"template": `{"t": {{time.now.` + offset + `}}}`}).refused(400, "unknown template parameter")
	}
}
