package oauthapi_test

import (
	"context"
	"encoding/base64"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// newIssuer returns a server with the key "k" and the role "r" for the audience "shop".
func newIssuer(t *testing.T) *apitest.Server {
	t.Helper()
	s := apitest.NewServer(t)
	s.Post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA"}).Refused(400, "cluster version")
	s.RaiseClusterVersion()
	s.Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).Want(200)
	s.Post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "shop", "verification_ttl": "1h"}).Want(204)
	s.Post(rootID, "identity/oidc/role/r", obj{"key": "k", "client_id": "shop"}).Want(204)
	return s
}

func introspectJWT(s *apitest.Server, jwt string) *apitest.Response {
	s.Helper()
	return s.Post(rootID, "identity/oidc/introspect", obj{"token": jwt, "client_id": "shop"}).Want(200)
}

func TestIdentityTokenClaims(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	template := `{"user":{"team":{{token.meta.team}}}, "none": {{identity.entity.metadata.x}}, "p": {{ token.policies }}, "nbf": {{time.now.minus.1m}}}`
	s.Post(rootID, "identity/oidc/role/r", obj{"template": base64.StdEncoding.EncodeToString([]byte(template))}).Want(204)
	s.Get(rootID, "identity/oidc/role/r").Is("data", obj{"key": "k", "client_id": "shop", "ttl": 300, "template": template})
	team := `"},"sub":"admin","x":{"{{time.now}}":"`
	child := s.Post(s.Token(obj{"ttl": "2m"}), "auth/token/create", obj{"ttl": "1h", "meta": obj{"team": team}}).Want(200)
	jwt, now := s.IdentityToken(child.Text("auth.client_token")), s.Clock.Unix()
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": jwt}).Is("active", true).
		Is("iss", "https://grove.example/v1/identity/oidc").Is("sub", child.Text("auth.accessor")).Is("aud", "shop").
		Is("exp", now+120).Is("nbf", now-60).Is("user.team", team).Is("none", "").Is("p", arr{"root"})
	s.Post(rootID, "sys/grove/oauth2/revoke", obj{"token": jwt}).Want(400).Is("error", "unsupported_token_type")
}

func TestIdentityTokenIntrospection(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	id := s.Token(obj{"meta": obj{"team": "a"}, "num_uses": 3})
	jwt, ofRoot := s.IdentityToken(id), s.IdentityToken(rootID)
	introspectJWT(s, jwt).Is("active", true)
	s.WantUses(id, 2)
	s.Post(rootID, "identity/oidc/introspect", obj{"token": jwt, "client_id": "other"}).Is("active", false)
	parts, rootClaims := strings.Split(jwt, "."), strings.Split(ofRoot, ".")[1]
	unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))
	for _, invalid := range []string{"", "a.b.c", parts[0] + "." + rootClaims + "." + parts[2], unsigned + "." + rootClaims + "."} {
		introspectJWT(s, invalid).Is("active", false)
	}
	s.Post(rootID, "sys/grove/locks/l", obj{"filter": `meta.team == "a"`}).Want(200)
	introspectJWT(s, jwt).Is("active", false).Is("error", "the subject's token is locked")
	s.Delete(rootID, "sys/grove/locks/l").Want(204)
	introspectJWT(s, jwt).Is("active", true)
	s.Post(id, "auth/token/revoke-self", nil).Want(204)
	introspectJWT(s, jwt).Is("active", false)
	s.Clock = s.Clock.Add(5 * time.Minute)
	introspectJWT(s, ofRoot).Is("active", false)
}

func TestIdentityKeyRotation(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	s.Store.Lagging = true
	rotator := &idtoken.Rotator{Store: s.Store, Sealer: s.Keys, Now: s.Store.Now, Log: func(text string, args ...any) { t.Error(text, args) }}
	scheduled := false
	rotator.Schedule = func(context.Context, engine.Work) (func(), error) { return func() { scheduled = true }, nil }
	wantKeysAfter := func(d time.Duration, want int) {
		t.Helper()
		s.Clock = s.Clock.Add(d)
		rotator.RotateDue(t.Context())
		rotator.RotateDue(t.Context()) // sees the same state, and must have no effect
		if a := s.Get("", "identity/oidc/.well-known/keys").Want(200); strings.Count(a.Raw, `"kid"`) != want || strings.Contains(a.Raw, `"d"`) {
			t.Fatalf("got %s, want %d public keys", a.Raw, want)
		}
	}
	wantKeysAfter(24*time.Hour-time.Second, 2)
	jwt := s.IdentityToken(rootID)
	wantKeysAfter(time.Second, 3)
	if !scheduled {
		t.Error("the rotation has bypassed the scheduler")
	}
	introspectJWT(s, jwt).Is("active", true)
	wantKeysAfter(time.Hour, 2)

	jwt = s.IdentityToken(rootID)
	s.Post(rootID, "identity/oidc/key/k/rotate", obj{"verification_ttl": 0}).Want(204)
	introspectJWT(s, jwt).Is("active", false)
	for _, algorithm := range []string{"ES256", "ES384", "ES512"} {
		jwt = s.IdentityToken(rootID)
		s.Post(rootID, "identity/oidc/key/k", obj{"algorithm": algorithm}).Want(204)
		introspectJWT(s, jwt).Is("active", true)
		introspectJWT(s, s.IdentityToken(rootID)).Is("active", true)
	}
}

func TestWithdrawAllEndsEveryPublishedKey(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	const rotate, keys = "identity/oidc/key/k/rotate", "identity/oidc/.well-known/keys"
	ofRetired := s.IdentityToken(rootID)
	s.Post(rootID, rotate, nil).Want(204)
	ofPresent, before := s.IdentityToken(rootID), s.Get("", keys).Want(200).Raw
	s.Post(rootID, rotate, obj{"withdraw_all": true}).Want(204)
	introspectJWT(s, ofRetired).Is("active", false)
	introspectJWT(s, ofPresent).Is("active", false)
	introspectJWT(s, s.IdentityToken(rootID)).Is("active", true)
	after := regexp.MustCompile(`"kid":"\w+"`).FindAllString(s.Get("", keys).Want(200).Raw, -1)
	if len(after) != 2 || strings.Contains(before, after[0]) || strings.Contains(before, after[1]) {
		t.Errorf("got the keys %v, want two that are not in %s", after, before)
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
		s.Post(rootID, "identity/oidc/"+tc.path, obj{tc.field: tc.value}).Refused(400, tc.want)
	}
	s.Get(s.TokenWithPolicy(apitest.EverythingButSudo, obj{"type": "batch"}), "identity/oidc/token/r").Refused(400, "service token")
	s.Post(rootID, "identity/oidc/role/r", obj{"client_id": "other"}).Want(204)
	s.Get(rootID, "identity/oidc/token/r").Refused(400, "allowed client ID")
	s.Delete(rootID, "identity/oidc/role/r").Want(204)

	s.Store.Lagging = true // the deletion does not see the new role
	s.Post(rootID, "identity/oidc/role/new", obj{"key": "k"}).Want(204)
	s.Delete(rootID, "identity/oidc/key/k").Refused(400, "these roles: new")
}

func TestPublicDocumentsMayBeCached(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	wantCaching := func(path, want string) {
		t.Helper()
		if got := s.Get("", path).Want(200).Header.Get("Cache-Control"); got != want {
			t.Errorf("%s: Cache-Control is %q, want %q", path, got, want)
		}
	}
	const keys = "identity/oidc/.well-known/keys"
	wantCaching("identity/oidc/.well-known/openid-configuration", "max-age=3600")
	wantCaching(".well-known/oauth-authorization-server", "max-age=3600")
	wantCaching(keys, "max-age=300")
	s.Clock = s.Clock.Add(24*time.Hour - 40*time.Second)
	wantCaching(keys, "max-age=40")
	s.Delete(rootID, "identity/oidc/role/r").Want(204)
	s.Delete(rootID, "identity/oidc/key/k").Want(204)
	wantCaching(keys, "no-store")
}

func TestTemplateOffsets(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	for offset, want := range map[string]int64{"plus.1d": 86400, "minus.2d": -172800, "plus.3600": 3600, "minus.60": -60, "plus.1.5h": 5400, "plus.0": 0} {
		s.Post(rootID, "identity/oidc/role/r", obj{"template": `{"t": {{time.now.` + offset + `}}}`}).Want(204)
		s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": s.IdentityToken(rootID)}).Is("t", s.Clock.Unix()+want)
	}
	for _, offset := range []string{"plus.", "plus.d", "times.1h", "plus.99999999999999999999", "minus.999999d"} {
		s.Post(rootID, "identity/oidc/role/r", obj{"template": `{"t": {{time.now.` + offset + `}}}`}).Refused(400, "unknown template parameter")
	}
}

func TestDefaultKey(t *testing.T) {
	t.Parallel()
	s := newIssuer(t)
	const key, role = "identity/oidc/key/default", "identity/oidc/role/r"
	writer := s.TokenWithPolicy(`path "identity/oidc/role/*" { capabilities = ["create", "update"] }`)
	s.Post(writer, role, obj{"key": "default"}).Refused(400, "may not create")
	s.Post(rootID, role, obj{"key": "default", "ttl": "25h"}).Want(400)
	s.List(rootID, "identity/oidc/key").Is("data.keys", []string{"k"})

	s.Post(rootID, role, obj{"key": "default"}).Want(204)
	s.Get(rootID, key).Is("data.allowed_client_ids", []string{"*"}).Is("data.algorithm", "RS256")
	introspectJWT(s, s.IdentityToken(s.Token(nil))).Is("active", true)
	s.Post(writer, role+"2", obj{"key": "default"}).Want(204)
}
