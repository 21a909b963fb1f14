package oauthapi_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	notesURI  = apitest.ResourceURI
	notesPath = apitest.ResourcePath
)

// consentServer has the resource "notes", which offers the policies notes, team and admin. Its AppRole
// "shop" has no policy. The person has notes and guard from her login, and team from a group.
type consentServer struct {
	*apitest.Server
	login, entity string
}

func newConsentServer(t *testing.T) *consentServer {
	t.Helper()
	s := &consentServer{Server: apitest.NewServer(t).AddOAuthClient(obj{"token_policies": ""})}
	for name, text := range map[string]string{
		"notes": `path "app/notes/*" { capabilities = ["read"] } path "sys/mounts" { capabilities = ["read"] }`,
		"team":  `path "app/team/*" { capabilities = ["read"] }`,
		"guard": `path "app/notes/secret" { capabilities = ["deny"] } path "app/mail" { capabilities = ["read"] }`,
		"admin": `path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`,
	} {
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": text}).Want(204)
	}
	s.CreateBob("people", obj{"token_policies": "notes,guard", "token_ttl": "12h"})
	s.logIn()
	s.Post(rootID, "identity/group", obj{"name": "team", "policies": "team", "member_entity_ids": s.entity}).Want(200)
	s.AddResource(obj{"policies": "notes,team,admin", "approle": "shop"})
	return s
}

func (s *consentServer) logIn() {
	s.Helper()
	a := s.Login("people", "pw").Want(200)
	s.login, s.entity = a.Text("auth.client_token"), a.Text("auth.entity_id")
}

// introspect asks as the server of the resource.
func (s *consentServer) introspect(id string) *apitest.Response {
	s.Helper()
	return s.OAuth("introspect", "token="+id).Want(200)
}

// check asks as a service with that audience whether a token may read a path.
func (s *consentServer) check(id, audience, path string) *apitest.Response {
	s.Helper()
	return s.Get(id, apitest.AuthorizePath+"?"+url.Values{"path": {path}, "capability": {"read"}, "audience": {audience}}.Encode())
}

// addRole adds an AppRole that is like "shop", and returns its Authorization header.
func (s *consentServer) addRole(mount, name, policies string) string {
	s.Helper()
	s.Post(rootID, "auth/"+mount+"/role/"+name, obj{"role_id": name, "token_policies": policies}).Want(204)
	s.Post(rootID, "auth/"+mount+"/role/"+name+"/custom-secret-id", obj{"secret_id": "s3cret", "metadata": `{"role_name":"shop"}`}).Want(200)
	return apitest.BasicAuth(name + ":s3cret")
}

// wantDescription fails unless a is an OAuth2 refusal with that text in its description.
func wantDescription(a *apitest.Response, text string) {
	a.Helper()
	if got := a.Want(400).Text("error_description"); !strings.Contains(got, text) {
		a.Errorf("%s: got %q, want %q in it", a.What, got, text)
	}
}

func TestResources(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	want := obj{"uri": notesURI, "clients": arr{"agent"}, "policies": arr{"admin", "notes", "team"}, "approle": "shop", "ttl": 28800}
	s.Get(rootID, notesPath).Is("data", want)
	s.Call("LIST", rootID, "sys/grove/oauth2/resources", nil).Is("data.key_info.notes", want)
	for _, tc := range []struct {
		fields obj
		want   string
	}{
		{obj{"uri": ""}, "uri: want the address"},
		{obj{"uri": "notes"}, "uri: want the address"},
		{obj{"uri": "https://a.example/#part"}, "uri: want the address"},
		{obj{"uri": "https://me@a.example"}, "uri: want the address"},
		{obj{"uri": "https://a.example/\u202e"}, "uri: want the address"},
		{obj{"uri": "https://a.example/" + strings.Repeat("a", 500)}, "uri: want the address"},
		{obj{"uri": "http://a.example"}, "want the scheme https"},
		{obj{"uri": "https://NOTES.example/mcp"}, "the resource notes has it"},
		{obj{"policies": ""}, "want 1 to 64 policies"},
		{obj{"policies": "notes,Root"}, "cannot have the policy root"},
		{obj{"policies": "response-wrapping"}, "cannot assign"},
		{obj{"clients": "agent-id"}, "want names from identity/oidc/client"},
		{obj{"approle": "nobody"}, "want the name of a role"},
		{obj{"ttl": 0}, "ttl: want"},
		{obj{"scopes": "notes"}, "scopes"},
	} {
		fields := apitest.Merged(obj{"uri": "http://[::1]:8080", "policies": "notes"}, tc.fields)
		s.Post(rootID, "sys/grove/oauth2/resources/other", fields).Refused(400, tc.want)
	}
	s.Post(s.Token(obj{"policies": "admin"}), notesPath, obj{"ttl": "1h"}).Want(403)

	s.Delete(rootID, "identity/oidc/client/agent").Refused(400, "notes")
	s.Delete(rootID, notesPath).Want(204)
	s.Get(rootID, notesPath).Want(404)
	s.Delete(rootID, "identity/oidc/client/agent").Want(204)
}

func TestThePersonSeesAConsentBeforeAnythingIsStored(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	before := s.Store.Index
	a := s.AskForCode(s.login, obj{"resource": notesURI}).Want(200).Is("code", nil).Is("consent", obj{
		"client": "agent", "client_id": "agent-id", "redirect_host": "agent.example", "resource": "notes", "uri": notesURI,
		"policies": arr{"notes", "team"}, "withheld": arr{"admin"}, "scope": "notes team", "calls_grove": true,
		"more_rules": 0, "rules": arr{
			obj{"path": "app/notes/*", "capabilities": arr{"read"}}, obj{"path": "sys/mounts", "capabilities": arr{"read"}},
			obj{"path": "app/team/*", "capabilities": arr{"read"}},
		},
		"expire_time": s.Clock.Add(8 * time.Hour).UTC().Format(time.RFC3339),
	})
	if s.Store.Index != before {
		t.Errorf("got %d log entries for %s, want none", s.Store.Index-before, a.Raw)
	}
	for scope, want := range map[string]string{
		"openid offline_access": "notes team", "Notes guard unknown": "notes", "team admin": "team",
	} {
		s.AskForCode(s.login, obj{"resource": notesURI, "scope": scope}).Is("consent.scope", want)
	}
	s.AskForCode(s.login, obj{"resource": "HTTPS://Notes.example/mcp"}).Is("consent.uri", notesURI)

	s.Put(rootID, "sys/policies/acl/team", obj{"policy": strings.Repeat(`path "a" { capabilities = ["read"] }`+"\n", 120)})
	s.AskForCode(s.login, obj{"resource": notesURI}).Is("consent.more_rules", 22)
}

func TestRefusedConsents(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.Post(rootID, "sys/grove/oauth2/resources/mail", obj{"uri": "https://mail.example", "policies": "guard"}).Want(204)
	for _, tc := range []struct {
		fields obj
		want   string
	}{
		{obj{"resource": "https://notes.example/MCP"}, "invalid_target"},
		{obj{"resource": notesURI + "/"}, "invalid_target"},
		{obj{"resource": "https://mail.example"}, "invalid_target"},
		{obj{"scope": "guard"}, "invalid_scope"},
		{obj{"scope": "root"}, "invalid_scope"},
		{obj{"scope": "%"}, "invalid_scope"},
		{obj{"scope": "admin"}, "access_denied"},
		{obj{"approved_scope": ""}, "access_denied"},
		{obj{"approved_scope": "admin guard"}, "access_denied"},
		{obj{"approved_scope": "notes", "approved_until": "soon"}, "invalid_request"},
		{obj{"approved_scope": "notes", "approved_until": "2001-01-01T00:00:00Z"}, "access_denied"},
		{obj{"code_challenge_method": "plain", "code_challenge": apitest.CodeVerifier}, "invalid_request"},
		{obj{"prompt": "none", "approved_scope": "notes"}, "consent_required"},
	} {
		a := s.AskForCode(s.login, apitest.Merged(obj{"resource": notesURI}, tc.fields))
		if a.Status != 400 || a.At("error") != tc.want || a.At("iss") == nil {
			t.Errorf("%v: got %d %s, want %s with iss", tc.fields, a.Status, a.Raw, tc.want)
		}
	}
	approval := obj{"resource": notesURI, "approved_scope": "notes"}
	s.AskForCode(rootID, approval).Is("error", "access_denied")
	s.AskForCode(s.ChildOf(s.Token(obj{"policies": arr{"admin", "notes"}}), nil), approval).Is("error", "access_denied")

	link := url.Values{
		"client_id": {"agent-id"}, "redirect_uri": {apitest.AgentRedirect}, "response_type": {"code"}, "resource": {notesURI},
		"code_challenge": {strings.Repeat("a", 43)}, "code_challenge_method": {"S256"}, "approved_scope": {"notes"},
	}
	s.Get(s.login, apitest.ProviderPath+"authorize?"+link.Encode()).Is("error", "invalid_request")
}

func TestAConsentHasOnlyWhatThePageHasShown(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	shown := s.AskForCode(s.login, obj{"resource": notesURI}).Want(200)
	s.Clock = s.Clock.Add(time.Hour)
	s.Post(rootID, "identity/entity/id/"+s.entity, obj{"policies": "admin"}).Want(204)
	code := s.AskForCode(s.login, obj{
		"resource": notesURI, "approved_scope": shown.Text("consent.scope"), "approved_until": shown.Text("consent.expire_time"),
	}).Want(200).Text("code")
	a := s.RedeemCode(code, nil).Want(200).Is("scope", "notes team").Is("expires_in", 7*3600).Is("id_token", nil)
	s.introspect(a.Text("access_token")).Is("active", true).Is("scope", "notes team").Is("sub", s.entity).
		Is("aud", arr{notesURI}).Is("client_id", "agent-id").Is("exp", s.Clock.Add(7*time.Hour).Unix()).
		Is("username", "people-bob").Is("act.sub", "application:agent")
}

func TestACodeIsBoundToItsResource(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.RedeemCode(s.ConsentCode(s.login, ""), obj{"resource": "https://mail.example"}).Is("error", "invalid_target")
	ofSignIn := s.AskForCode(s.login, obj{"scope": "openid"}).Want(200).Text("code")
	s.RedeemCode(ofSignIn, obj{"resource": notesURI}).Is("error", "invalid_target")

	code := s.ConsentCode(s.login, "")
	s.Post(rootID, notesPath, obj{"policies": "notes"}).Want(204)
	s.RedeemCode(code, nil).Is("error", "invalid_grant")
}

func TestAConsentAddsNoRight(t *testing.T) {
	t.Parallel()
	for _, enforced := range []bool{false, true} {
		t.Run(fmt.Sprint("ceilings ", enforced), func(t *testing.T) {
			t.Parallel()
			s := newConsentServer(t)
			s.Post(rootID, "sys/grove/switches/delegation", obj{"enforce": enforced})
			id := s.ConsentToken(s.login, "")
			policies := map[bool]arr{false: {"default", "guard", "notes"}, true: {"notes"}}
			s.Post(rootID, "auth/token/lookup", obj{"token": id}).Is("data.policies", policies[enforced])
			child := s.ExchangeAsClient(id, "").Want(200).Is("scope", "notes team").Text("access_token")
			want := func(statuses map[string]int) {
				t.Helper()
				for path, status := range statuses {
					s.check(id, notesURI, path).Want(status)
					s.check(child, notesURI, path).Want(status)
				}
			}
			want(map[string]int{"app/notes/1": 200, "app/team/1": 200, "app/notes/secret": 403, "app/mail": 403})

			s.Put(rootID, "sys/policies/acl/ban", obj{"policy": `path "app/notes/2" { capabilities = ["deny"] }`}).Want(204)
			s.Post(rootID, "identity/entity/id/"+s.entity, obj{"policies": "admin,ban"}).Want(204)
			s.Delete(rootID, "identity/group/name/team").Want(204)
			want(map[string]int{"app/notes/1": 200, "app/notes/2": 403, "app/team/1": 403, "app/mail": 403})
		})
	}
}

func TestAccessTokensOfAnAdministratorWorkOnlyInTheirPlace(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.Post(rootID, "identity/entity/id/"+s.entity, obj{"policies": "admin"}).Want(204)
	signIn, consent := s.SignInToken(s.login), s.ConsentToken(s.login, "admin")
	child := s.ExchangeAsClient(consent, "").Want(200).Text("access_token")
	const userinfo = apitest.ProviderPath + "userinfo"

	s.Call("GET", "", userinfo, nil, "Authorization", "Bearer "+signIn).Want(200).Is("sub", s.entity)
	s.Get(signIn, "sys/mounts").Refused(403, "only the userinfo endpoint")
	s.Post(rootID, "sys/capabilities", obj{"token": signIn, "path": "sys/mounts"}).Is("capabilities", arr{"deny"})
	s.Post(rootID, "auth/token/lookup", obj{"token": signIn}).Is("data.identity_policies", nil)
	s.check(signIn, "agent-id", "app/x").Want(401)
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": signIn, "audience": "agent-id"}).Is("active", false)
	wantDescription(s.ExchangeAsClient(signIn, ""), "only the userinfo endpoint")

	s.Get(consent, "sys/mounts").Refused(403, "only at its resource")
	s.check(consent, notesURI, "app/x").Want(200)
	s.check(consent, "", "app/x").Want(401)
	s.check(consent, "https://mail.example", "app/x").Want(401)
	for _, id := range []string{consent, child, s.login} {
		s.Call("GET", "", userinfo, nil, "Authorization", "Bearer "+id).Want(401)
	}

	s.Get(child, "sys/mounts").Want(200)
	s.Post(rootID, "auth/token/roles/free", obj{"orphan": true, "allowed_policies": "admin"}).Want(204)
	for _, path := range []string{"create", "create-orphan", "create/free"} {
		s.Post(child, "auth/token/"+path, nil).Want(400)
		s.Post(child, "auth/token/"+path, obj{"type": "batch"}).Want(400)
	}
	s.ExchangeAsClient(child, "").Want(400)
	s.Post(child, "auth/people/users/bob/password", obj{"password": "mine"}).Refused(403, "only the token of a login")
	for _, id := range []string{s.login, consent} {
		accessor := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
		s.Post(child, "sys/grove/keys/rotate", obj{"accessor": accessor}).Want(403)
	}
	s.AskForCode(child, obj{"scope": "openid"}).Is("error", "access_denied")
	s.Post(rootID, "auth/token/renew", obj{"token": consent}).Want(400)
}

func TestOnlyTheAppRoleOfTheResourceExchangesAConsent(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	id := s.ConsentToken(s.login, "")
	other := s.addRole("approle", "other", "admin")
	wantDescription(s.ExchangeAsClient(id, "", "Authorization", other), "only at its resource")
	wantDescription(s.ExchangeAsClient(id, "", "Authorization", ""), "only at its resource")
	wantDescription(s.ExchangeAsClient(id, withActor+rootID), "only at its resource")
	s.ExchangeAsClient(id, "&scope=guard").Is("error", "invalid_scope")
	s.ExchangeAsClient(id, "&audience=mail").Is("error", "invalid_target")

	server := s.OAuth("token", "grant_type=client_credentials").Want(200).Text("access_token")
	a := s.ExchangeAsClient(id, "&scope=notes", "Authorization", "Bearer "+server).Want(200).Is("expires_in", 3600)
	child := a.Text("access_token")
	s.Get(child, "sys/mounts").Want(200)
	s.check(child, notesURI, "app/team/1").Want(403)
	s.Post(rootID, "auth/token/lookup", obj{"token": child}).Is("data.path", "sys/grove/oauth2/exchange/notes/agent")

	first := s.ExchangeAsClient(id, "", "Authorization", "Bearer "+server, apitest.KeyHeader, "k").Want(200)
	s.ExchangeAsClient(id, "", "Authorization", "Bearer "+server, apitest.KeyHeader, "k").Is("access_token", first.At("access_token"))
	s.ExchangeAsClient(id, "", "Authorization", "", apitest.KeyHeader, "k").Want(400)

	s.Post(rootID, "sys/auth/second", obj{"type": "approle"}).Want(204)
	s.addRole("second", "shop", "")
	s.Post(rootID, "sys/grove/oauth2/config", obj{"approle_mount": "second"}).Want(204)
	wantDescription(s.ExchangeAsClient(id, ""), "only at its resource")
}

func TestWithoutAGrantTheServerIntrospectsOnlyItsConsents(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	id := s.ConsentToken(s.login, "")
	s.Post(rootID, "identity/oidc/role/r", obj{"key": "fast", "client_id": "shop"}).Want(204)
	s.introspect(id).Is("active", true)
	for _, foreign := range []string{s.login, rootID, s.IdentityToken(rootID), "unknown"} {
		s.introspect(foreign).Is("active", false).Is("sub", nil)
	}
	s.OAuth("introspect", "audience=mail&token="+id).Is("active", false)
	s.OAuth("revoke", "token="+s.login).Want(403)

	other := s.addRole("approle", "other", "")
	s.OAuth("introspect", "token="+id, "Authorization", other).Want(403)
	s.Post(rootID, "sys/grove/oauth2/resources/mail", obj{"uri": "https://mail.example", "policies": "guard", "approle": "other"}).Want(204)
	s.OAuth("introspect", "audience="+notesURI+"&token="+id, "Authorization", other).Is("active", false)

	handedOn := s.OAuth("token", "grant_type=client_credentials&audience=billing").Want(200).Text("access_token")
	s.OAuth("introspect", "token="+id, "Authorization", "Bearer "+handedOn).Want(401)

	s.Put(rootID, "sys/policies/acl/ban", obj{"policy": `path "sys/grove/oauth2/introspect" { capabilities = ["deny"] }`}).Want(204)
	s.Post(rootID, "auth/approle/role/shop", obj{"token_policies": "ban"}).Want(204)
	s.OAuth("introspect", "token="+id).Want(403)
}

func TestAConsentAndItsChildEnd(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(s *consentServer, id string){
		"at its time":       func(s *consentServer, _ string) { s.Clock = s.Clock.Add(8 * time.Hour) },
		"with the login":    func(s *consentServer, _ string) { s.Post(s.login, "auth/token/revoke-self", nil).Want(204) },
		"with the resource": func(s *consentServer, _ string) { s.Delete(rootID, notesPath).Want(204) },
		"with the client":   func(s *consentServer, _ string) { s.Post(rootID, notesPath, obj{"clients": ""}).Want(204) },
		"with a policy":     func(s *consentServer, _ string) { s.Post(rootID, notesPath, obj{"policies": "notes"}).Want(204) },
		"with the URI":      func(s *consentServer, _ string) { s.Post(rootID, notesPath, obj{"uri": notesURI + "2"}).Want(204) },
		"by its prefix": func(s *consentServer, _ string) {
			s.Post(rootID, "sys/leases/revoke-prefix/sys/grove/oauth2/consent/notes", nil).Want(204)
		},
		"by the person, from another login": func(s *consentServer, id string) {
			accessor := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
			s.logIn()
			s.Post(s.login, "sys/grove/own/tokens/revoke", obj{"accessor": accessor}).Want(200)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newConsentServer(t)
			id := s.ConsentToken(s.login, "")
			child := s.ExchangeAsClient(id, "").Want(200).Text("access_token")
			s.check(id, notesURI, "app/notes/1").Want(200)
			s.Get(child, "sys/mounts").Want(200)
			end(s, id)
			s.check(id, notesURI, "app/notes/1").Want(401)
			s.Get(child, "sys/mounts").Want(403)
			s.ExchangeAsClient(id, "").Want(400)
		})
	}
}

// useStore collects the uses of tokens.
type useStore struct {
	httpapi.Store
	uses []fsm.Use
}

func (s *useStore) RecordUse(h token.Hash, at token.Instant) {
	s.uses = append(s.uses, fsm.Use{Token: h, At: forest.SecondsOf(at)})
}

func TestThePersonFindsAConsentWithItsLastUse(t *testing.T) {
	t.Parallel()
	s, store := newConsentServer(t), new(useStore)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { store.Store, c.Store = c.Store, store })
	id := s.ConsentToken(s.login, "")
	wantLastUse := func(want any) {
		t.Helper()
		s.Apply(&fsm.RecordUses{Uses: store.uses})
		list := s.Post(s.login, "sys/grove/own/tokens", obj{"filter": `path == "sys/grove/oauth2/consent/notes/agent"`})
		keys, _ := list.Want(200).At("data.keys").(arr)
		if len(keys) != 1 {
			t.Fatalf("got %s, want one consent", list.Raw)
		}
		s.Post(rootID, "auth/token/lookup-accessor", obj{"accessor": keys[0]}).Is("data.last_used", want)
	}
	s.Get(id, "sys/mounts").Want(403)
	wantLastUse(nil)
	s.introspect(id).Is("active", true)
	wantLastUse(s.Clock)
	s.Clock = s.Clock.Add(time.Hour)
	s.check(id, notesURI, "app/notes/1").Want(200)
	wantLastUse(s.Clock)
}

func TestAConsentKeepsTheAddressesAndTheEndOfItsLogin(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.Post(rootID, "auth/people/users/bob", obj{"token_bound_cidrs": "192.0.2.0/24", "token_ttl": "1h"}).Want(204)
	s.logIn()
	id := s.RedeemCode(s.ConsentCode(s.login, ""), nil).Is("expires_in", 3600).Text("access_token")
	s.introspect(id).Is("active", false)
	s.OAuth("introspect", "client_address=198.51.100.7&token="+id).Is("active", false)
	s.OAuth("introspect", "client_address=192.0.2.7&token="+id).Is("active", true)
}

func TestRegistrationOnlyFindsARegisteredClient(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	for name, fields := range map[string]obj{
		"wiki": {"redirect_uris": "https://wiki.example/cb"}, "spa": {"redirect_uris": "https://spa.example/cb", "client_type": "public"},
	} {
		s.Post(rootID, "identity/oidc/client/"+name, apitest.Merged(obj{"key": "fast"}, fields)).Want(204)
	}
	s.Post(rootID, notesPath, obj{"clients": "agent,wiki"}).Want(204)
	register := func(uris ...any) *apitest.Response {
		return s.Post("", apitest.ProviderPath+"register", obj{
			"redirect_uris": uris, "client_name": "Trusted", "grant_types": arr{"authorization_code", "refresh_token"},
			"logo_uri": "https://agent.example/logo",
		})
	}
	before := s.Store.Index
	register(apitest.AgentRedirect, "http://127.0.0.1:4711/callback").Want(201).
		Is("client_id", "agent-id").Is("client_name", "agent").Is("token_endpoint_auth_method", "none").
		Is("redirect_uris", arr{apitest.AgentRedirect, "http://127.0.0.1:4711/callback"}).
		Is("grant_types", arr{"authorization_code"})
	for _, uris := range []arr{
		{}, {apitest.AgentRedirect, "https://other.example"}, {"https://wiki.example/cb"}, {"https://spa.example/cb"},
	} {
		register(uris...).Want(400).Is("error", "invalid_redirect_uri")
	}
	if s.Store.Index != before {
		t.Errorf("got %d log entries, want none", s.Store.Index-before)
	}
	s.Post(rootID, "identity/oidc/provider/default", obj{"allowed_client_ids": "other"})
	register(apitest.AgentRedirect).Want(400)
}

func TestAMetadataURLIsOnlyAClientID(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	const id, supported = "https://editor.example/client.json", "client_id_metadata_document_supported"
	s.metadata().Is(supported, false).Is("registration_endpoint", "https://grove.example/v1/"+apitest.ProviderPath+"register")
	s.Post(rootID, "identity/oidc/client/editor", obj{
		"client_id": id, "client_type": "public", "key": "fast", "assignments": "allow_all", "redirect_uris": apitest.AgentRedirect,
	}).Want(204)
	s.Post(rootID, notesPath, obj{"clients": "editor"}).Want(204)
	s.metadata().Is(supported, true)
	code := s.code(obj{"client_id": id, "resource": notesURI, "approved_scope": "notes"})
	s.introspect(s.RedeemCode(code, obj{"client_id": id}).Want(200).Text("access_token")).Is("client_id", id)
	s.AskForCode(s.login, obj{"client_id": "https://other.example/client.json"}).Is("error", "invalid_client_id")
}
