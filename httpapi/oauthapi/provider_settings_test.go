package oauthapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestRefusedProviderSettings(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	for _, c := range []struct {
		path string
		body obj
		want string
	}{
		{"client/new", obj{"key": "none"}, "does not exist"},
		{"client/new", obj{"assignments": "none"}, "does not exist"},
		{"client/new", obj{"client_type": "secret"}, "confidential or public"},
		{"client/new", obj{"id_token_ttl": "25h"}, "verification_ttl"},
		{"client/new", obj{"access_token_ttl": 0}, "at least one second"},
		{"client/new", obj{"redirect_uris": "http://wiki.example/"}, "only a loopback address"},
		{"client/new", obj{"client_id": s.ClientID}, "already has"},
		{"client/new", obj{"client_id": "*"}, "asterisks"},
		{"client/new", obj{"client_secret": "short"}, "at least 32"},
		{"client/new", obj{"client_type": "public", "client_secret": s.ClientSecret}, "has no client_secret"},
		{"client/new", obj{"authorization_code": false}, "always has"},
		{"client/new", obj{"client_credentials": true}, "AppRole"},
		{"client/a.", nil, "invalid name"},
		{"client/wiki", obj{"key": "default"}, "key modification"},
		{"client/wiki", obj{"client_type": "public"}, "client_type modification"},
		{"client/wiki", obj{"client_id": "other"}, "client_id modification"},
		{"client/wiki", obj{"client_secret": s.ClientSecret + "x"}, "client_secret modification"},
		{"key/fast", obj{"verification_ttl": "1h"}, "wiki"},
		{"provider/new", obj{"issuer": "https://id.example/path"}, "invalid issuer"},
		{"provider/new", obj{"scopes_supported": "none"}, "does not exist"},
		{"scope/openid", nil, "reserved"},
		{"scope/new", obj{"template": `{"SUB": 1}`}, "not allowed"},
		{"scope/new", obj{"template": `{"grove_no_login": false}`}, "not allowed"},
		{"scope/new", obj{"template": `{"azp": "other"}`}, "not allowed"},
		{"scope/new", obj{"template": `{"nbf": 0}`}, "not allowed"},
		{"scope/new", obj{"template": `{"a": "{{identity.entity.name}}"}`}, "unquoted"},
		{"scope/new", obj{"template": `{"a": {{identity.unknown}}}`}, "unknown template parameter"},
		{"scope/new", obj{"template": `{"a": {{ token.meta }}}`}, "describes a person"},
		{"assignment/allow_all", obj{"entity_ids": s.Entity}, "not allowed"},
	} {
		before := s.Store.Index
		s.Post(rootID, "identity/oidc/"+c.path, c.body).Refused(400, c.want)
		if s.Store.Index != before {
			t.Errorf("%s %v: a refused request has written", c.path, c.body)
		}
	}
}

func TestSettingsInUseCannotBeDeleted(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Post(rootID, "identity/oidc/assignment/a", nil).Want(204)
	s.Post(rootID, wikiClient, obj{"assignments": "a"}).Want(204)
	s.Post(rootID, "identity/oidc/scope/s", nil).Want(204)
	s.Post(rootID, "identity/oidc/provider/p", obj{"scopes_supported": "s"}).Want(204)
	for path, want := range map[string]string{
		"assignment/a": "clients: wiki", "key/fast": "clients: wiki", "scope/s": "providers: p",
		"provider/default": "not allowed", "assignment/allow_all": "not allowed",
	} {
		s.Delete(rootID, "identity/oidc/"+path).Refused(400, want)
	}
	for _, path := range []string{"client/wiki", "provider/p", "assignment/a", "key/fast", "scope/s"} {
		s.Delete(rootID, "identity/oidc/"+path).Want(204)
		s.Get(rootID, "identity/oidc/"+path).Want(404)
	}
}

func TestClientReadsBackAsWritten(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("s3cret", 6)
	s := newSignIn(t, obj{"client_id": "from-vault", "client_secret": secret, "id_token_ttl": "5m"})
	data := s.Get(rootID, wikiClient).Is("data.client_id", "from-vault").Is("data.client_secret", secret).At("data")
	s.Post(rootID, wikiClient, data).Want(204)
	s.Get(rootID, wikiClient).Is("data", data)
	delete(data.(obj), "client_secret")
	s.List(rootID, "identity/oidc/client").Is("data", obj{"keys": arr{"wiki"}, "key_info": obj{"wiki": data}})
	s.Redeem(s.Code()).Want(200)
	s.WantNotInLog(secret)
}

func TestListOfProviders(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Post(rootID, "identity/oidc/provider/p", obj{"allowed_client_ids": "b,a,b", "issuer": "https://id.example"}).Want(200)
	s.List(rootID, "identity/oidc/provider?allowed_client_id=a").Is("data.keys", arr{"default", "p"}).
		Is("data.key_info.p", obj{
			"issuer": "https://id.example/v1/identity/oidc/provider/p", "allowed_client_ids": arr{"a", "b"},
			"scopes_supported": arr{},
		})
	s.List(rootID, "identity/oidc/provider?allowed_client_id=c").Is("data.keys", arr{"default"})
}

func TestLongestNamesCanSignIn(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	name := strings.Repeat("n", 240)
	s.Post(rootID, "identity/oidc/client/"+name, obj{
		"key": "fast", "assignments": "allow_all", "redirect_uris": apitest.WikiCallback,
		"client_id": strings.Repeat("i", 256), "client_secret": s.ClientSecret,
	}).Want(204)
	s.Post(rootID, "identity/oidc/scope/"+name, obj{"template": `{"a": 1}`}).Want(204)
	s.Post(rootID, defaultProvider, obj{"scopes_supported": name}).Want(204)
	s.ClientID = strings.Repeat("i", 256)
	s.UserInfo(s.Redeem(s.Code(obj{"scope": "openid " + name})).Want(200).Text("access_token")).Is("a", 1)
}

func TestProviderNeedsTheClusterVersion(t *testing.T) {
	t.Parallel()
	apitest.NewServer(t).Post(rootID, wikiClient, nil).Refused(400, "cluster version 10")
}

func TestNewIssuerNamesThatOfSignIns(t *testing.T) {
	t.Parallel()
	a := newSignIn(t).Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).Want(200)
	if !strings.Contains(a.Raw, defaultIssuer) {
		t.Errorf("got %s, want a warning with %s", a.Raw, defaultIssuer)
	}
}

func TestUnencryptedIssuerGetsItsWarningWithTheFirstClient(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Delete(rootID, wikiClient).Want(204)
	s.Post(rootID, "identity/oidc/config", obj{"issuer": "http://grove.example"}).
		Is("warnings", arr{"verifiers must expect the issuer http://grove.example/v1/identity/oidc"})
	if a := s.Post(rootID, wikiClient, obj{"key": "fast"}).Want(200); !strings.Contains(a.Raw, "unencrypted") {
		t.Errorf("got %s, want a warning about HTTP", a.Raw)
	}
}

func TestNewClientWarnsOfTheDefaultIssuer(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Post(rootID, "identity/oidc/config", obj{"issuer": ""}).Want(204)
	if a := s.Post(rootID, wikiClient+"2", obj{"key": "fast"}).Want(200); !strings.Contains(a.Raw, "Set issuer") {
		t.Errorf("got %s, want a warning about the issuer", a.Raw)
	}
	s.Post(rootID, defaultProvider, obj{"issuer": "https://id.example"}).Want(200)
	s.Post(rootID, wikiClient+"3", obj{"key": "fast"}).Want(204)
}

func TestClientDoesNotOpenTheDefaultKeyToRoles(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	const key, role = "identity/oidc/key/default", "identity/oidc/role/r"
	writer := s.TokenWithPolicy(`
		path "identity/oidc/role/*"   { capabilities = ["create", "update"] }
		path "identity/oidc/client/*" { capabilities = ["create", "update"] }`)
	described := s.Get(rootID, key).Is("data.allowed_client_ids", arr{"*"}).At("data")
	s.Post(writer, wikiClient+"2", nil).Want(204)
	s.Get(rootID, key).Is("data", described)
	published := s.Get("", defaultProvider+"/.well-known/keys").Raw
	s.Post(writer, role, obj{"key": "default"}).Refused(400, "may not create")
	s.Post(rootID, role, obj{"key": "default"}).Want(204)
	s.IdentityToken(rootID)
	if now := s.Get("", defaultProvider+"/.well-known/keys").Raw; now != published || !strings.Contains(now, "RS256") {
		t.Errorf("got the keys %s, want the same RS256 keys as before the role: %s", now, published)
	}
}
