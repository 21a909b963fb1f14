package oauthapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const agentPath = "identity/oidc/client/agent"

// accessTokens has one token of each kind, all below the login of a consentServer.
type accessTokens struct {
	*consentServer
	signIn, consent, child string
}

func (s *consentServer) accessTokens(scope string) accessTokens {
	s.Helper()
	consent := s.ConsentToken(s.login, scope)
	a := accessTokens{s, s.SignInToken(s.login), consent, s.ExchangeAsClient(consent, "").Want(200).Text("access_token")}
	a.wantWorking(true)
	return a
}

func (s *consentServer) userInfo(id string) *apitest.Response {
	s.Helper()
	return s.Call("GET", "", apitest.ProviderPath+"userinfo", nil, "Authorization", "Bearer "+id)
}

func (s *consentServer) accessorOf(id string) string {
	s.Helper()
	return s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
}

func (a accessTokens) wantWorking(want bool) {
	a.Helper()
	for entrance, got := range map[string]bool{
		"userinfo":      a.userInfo(a.signIn).Status == 200,
		"introspection": a.introspect(a.consent).At("active") == true,
		"authorize":     a.check(a.consent, notesURI, "app/notes/1").Status == 200,
		"exchange":      a.ExchangeAsClient(a.consent, "").Status == 200,
		"API":           a.Get(a.child, "sys/mounts").Status == 200,
	} {
		if got != want {
			a.Errorf("%s: got working = %t, want %t", entrance, got, want)
		}
	}
}

func TestAnAccessTokenWorksOnlyWhileItsCodeCouldBeRedeemed(t *testing.T) {
	t.Parallel()
	for name, withdraw := range map[string]func(s *consentServer){
		"another assignment": func(s *consentServer) { s.Post(rootID, agentPath, obj{"assignments": ""}).Want(204) },
		"out of the group":   func(s *consentServer) { s.Post(rootID, "identity/group/name/users", obj{"member_entity_ids": ""}) },
		"not at the provider": func(s *consentServer) {
			s.Post(rootID, apitest.DefaultProvider, obj{"allowed_client_ids": "other"})
		},
		"client created again": func(s *consentServer) {
			s.Post(rootID, notesPath, obj{"clients": ""}).Want(204)
			s.Delete(rootID, agentPath).Want(204)
			s.AddResource(nil)
		},
		"login revoked alone": func(s *consentServer) {
			s.Post(rootID, "auth/token/revoke-orphan", obj{"token": s.login}).Want(204)
		},
		"login locked alone": func(s *consentServer) {
			filter := `accessor == "` + s.accessorOf(s.login) + `"`
			s.Post(rootID, "sys/grove/locks/bob", obj{"filter": filter, "descendants": false}).Want(200)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newConsentServer(t)
			group := s.Post(rootID, "identity/group", obj{"name": "users", "member_entity_ids": s.entity}).Text("data.id")
			s.Post(rootID, "identity/oidc/assignment/users", obj{"group_ids": group}).Want(204)
			s.Post(rootID, agentPath, obj{"assignments": "users"}).Want(204)
			tokens, code := s.accessTokens(""), s.ConsentCode(s.login, "")
			withdraw(s)
			if a := s.RedeemCode(code, nil); a.Status == 200 {
				t.Errorf("got %s for an earlier code, want a refusal", a.Raw)
			}
			tokens.wantWorking(false)
		})
	}
}

func TestAResourceThatIsCreatedAgainRevivesNoConsent(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	tokens, code := s.accessTokens(""), s.ConsentCode(s.login, "")
	s.Post(rootID, notesPath, obj{"ttl": "9h"}).Want(204)
	s.Post(rootID, agentPath, obj{"id_token_ttl": "1h"}).Want(204)
	tokens.wantWorking(true)
	s.Delete(rootID, notesPath).Want(204)
	s.AddResource(obj{"policies": "notes,team,admin", "approle": "shop"})
	s.introspect(tokens.consent).Is("active", false)
	s.Get(tokens.child, "sys/mounts").Refused(403, "was deleted")
	s.RedeemCode(code, nil).Is("error", "invalid_grant")
	s.accessTokens("")
}

func TestAConsentWithoutAHeldPolicyIsInactive(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	id := s.ConsentToken(s.login, "team")
	s.introspect(id).Is("active", true)
	s.Delete(rootID, "identity/group/name/team").Want(204)
	s.introspect(id).Is("active", false)
}

func TestTheChildOfAConsentNeverWorksWithoutIt(t *testing.T) {
	t.Parallel()
	tokens := newConsentServer(t).accessTokens("")
	tokens.Post(rootID, "auth/token/revoke-orphan", obj{"token": tokens.consent}).Want(204)
	tokens.Get(tokens.child, "sys/mounts").Refused(403, "detached")
}

func TestALoginKeepsItsNewestSignIns(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.Post(rootID, "sys/quotas/lease-count/each", obj{"max_leases_per_entity": 20}).Want(204)
	consent := s.ConsentToken(s.login, "")
	var ids []string
	for range 30 {
		ids = append(ids, s.SignInToken(s.login))
	}
	for _, id := range ids[:20] {
		s.userInfo(id).Want(401)
	}
	for _, id := range ids[20:] {
		s.userInfo(id).Want(200)
	}
	s.introspect(consent).Is("active", true)
}

func TestACarelessServerLeavesRoomInAQuota(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"max_leases_per_entity", "max_leases"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			s := newConsentServer(t)
			s.Post(rootID, "sys/quotas/lease-count/each", obj{limit: 40}).Want(204)
			careless := s.ConsentToken(s.login, "")
			first := s.ExchangeAsClient(careless, "").Want(200).Text("access_token")
			for range 40 {
				s.ExchangeAsClient(careless, "")
			}
			if a := s.ExchangeAsClient(careless, "").Want(429); !strings.Contains(a.Raw, "reuse the token") {
				t.Errorf("got %s, want the remedy", a.Raw)
			}
			s.Get(first, "sys/mounts").Want(200)

			s.OAuth("revoke", "token="+first).Want(200)
			s.OAuth("revoke", "token="+first).Want(200)
			s.Get(first, "sys/mounts").Want(403)
			s.ExchangeAsClient(careless, "").Want(200)

			s.logIn()
			s.accessTokens("")
		})
	}
}

func TestUserInfoServesTheApplicationOfALoginWithBoundAddresses(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.Post(rootID, "auth/people/users/bob", obj{"token_bound_cidrs": "192.0.2.0/24"}).Want(204)
	s.logIn()
	id := s.SignInToken(s.login)
	s.Remote = "198.51.100.7:4711"
	s.userInfo(id).Want(200)
}

func TestOnlyAnotherClustersIDTokenLogsIn(t *testing.T) {
	t.Parallel()
	const callback = "http://localhost:8250/oidc/callback"
	s := apitest.NewServer(t).AddSignIn(obj{"redirect_uris": callback})
	// The provider's answers are fetched beforehand, because a test server serves one request at a time.
	answers := map[string]string{}
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Write([]byte(answers[strings.TrimPrefix(r.URL.Path, "/v1/"+apitest.ProviderPath)]))
	}))
	defer provider.Close()
	s.Post(rootID, apitest.DefaultProvider, obj{"issuer": provider.URL})
	for _, document := range []string{".well-known/openid-configuration", ".well-known/keys"} {
		answers[document] = s.Get("", apitest.ProviderPath+document).Want(200).Raw
	}
	logInAt := func(at *apitest.Server) *apitest.Response {
		at.Post(rootID, "sys/auth/oidc", obj{"type": "oidc"}).Want(204)
		at.Post(rootID, "auth/oidc/config", obj{
			"oidc_discovery_url": provider.URL + "/v1/" + apitest.DefaultProvider, "oidc_client_id": s.ClientID,
			"oidc_client_secret": s.ClientSecret, "jwt_supported_algs": "ES256", "default_role": "r",
		})
		at.Post(rootID, "auth/oidc/role/r", obj{"user_claim": "sub", "allowed_redirect_uris": callback})
		start, err := url.Parse(at.Post("", "auth/oidc/oidc/auth_url", obj{"redirect_uri": callback}).Text("data.auth_url"))
		if err != nil {
			t.Fatal(err)
		}
		code := s.Code(obj{"redirect_uri": callback, "nonce": start.Query().Get("nonce")})
		answers["token"] = s.Redeem(code, obj{"redirect_uri": callback}).Want(200).Raw
		return at.Get("", "auth/oidc/oidc/callback?"+url.Values{"code": {code}, "state": {start.Query().Get("state")}}.Encode())
	}
	logInAt(apitest.NewServer(t).AddSignIn().Server).Want(200)
	logInAt(s.Server).Refused(400, "of this cluster")
}

func TestALocalProgramGetsNoCodeWithoutThePage(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	silent := obj{"scope": "openid", "redirect_uri": "http://127.0.0.1:4711/callback"}
	s.AskForCode(s.login, silent).Is("error", "invalid_target")
	s.Post(rootID, notesPath, obj{"clients": ""}).Want(204)
	s.AskForCode(s.login, silent).Want(200)
}

func TestRegistrationGuessesNoClient(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	s.Post(rootID, "identity/oidc/client/zed-editor", obj{
		"client_id": "zed", "client_type": "public", "key": "fast", "redirect_uris": apitest.AgentRedirect,
	}).Want(204)
	s.Post(rootID, notesPath, obj{"clients": "agent,zed-editor"}).Want(204)
	register := func(name string) *apitest.Response {
		return s.Post("", apitest.ProviderPath+"register", obj{"redirect_uris": arr{apitest.AgentRedirect}, "client_name": name})
	}
	register("Zed Editor").Is("client_id", "zed")
	register("agent").Is("client_id", "agent-id")
	wantDescription(register("other"), "zed-editor")
}

func TestAWriterOfClientsPassesNoOtherGuard(t *testing.T) {
	t.Parallel()
	s := newConsentServer(t)
	const clients = `path "identity/oidc/client/*" { capabilities = ["create", "update"] }`
	writer := s.TokenWithPolicy(clients)
	countKeys := func(issuer string) int {
		var set struct{ Keys []json.RawMessage }
		if err := json.Unmarshal([]byte(s.Get("", issuer+".well-known/keys").Want(200).Raw), &set); err != nil {
			t.Fatal(err)
		}
		return len(set.Keys)
	}
	ofRoles, ofProvider := countKeys("identity/oidc/"), countKeys(apitest.ProviderPath)
	s.Post(writer, "identity/oidc/client/cloud", obj{"client_id": "sts.example"}).Want(204)
	if got := countKeys("identity/oidc/"); got != ofRoles {
		t.Errorf("got %d keys for identity tokens, want %d as before", got, ofRoles)
	}
	if got := countKeys(apitest.ProviderPath); got <= ofProvider {
		t.Errorf("got %d keys at the provider, want more than %d", got, ofProvider)
	}

	redirect := obj{"redirect_uris": "https://other.example/callback"}
	s.Post(writer, agentPath, redirect).Refused(403, notesPath)
	s.Post(s.TokenWithPolicy(clients+` path "`+notesPath+`" { capabilities = ["update"] }`), agentPath, redirect).Want(204)
}
