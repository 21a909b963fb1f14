package oauthapi_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	defaultProvider = apitest.DefaultProvider
	defaultIssuer   = "https://grove.example/v1/" + defaultProvider
	wikiClient      = "identity/oidc/client/wiki"
)

func newSignIn(t *testing.T, client ...obj) *apitest.SignIn {
	t.Helper()
	return apitest.NewServer(t).AddSignIn(client...)
}

// sha256Prefix returns the first bytes of a text's hash in base64url.
func sha256Prefix(text string, bytes int) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:bytes])
}

func TestSignIn(t *testing.T) {
	t.Parallel()
	s := newSignIn(t, obj{"id_token_ttl": "10m", "access_token_ttl": "1h"})
	code := s.Authorize(obj{"nonce": "n"}).Want(200).Is("state", "s").Is("iss", defaultIssuer).Text("code")
	tokens := s.Redeem(code).Want(200).Is("token_type", "Bearer").Is("expires_in", 3600).Is("scope", "openid").
		HasHeader("Cache-Control", "no-store").HasHeader("Pragma", "no-cache").Is("auth", nil)
	access := tokens.Text("access_token")
	tokens.IDClaims().Is("iss", defaultIssuer).Is("sub", s.Entity).Is("aud", s.ClientID).Is("nonce", "n").
		Is("iat", s.Clock.Unix()).Is("exp", s.Clock.Unix()+600).Is("auth_time", nil).Is("grove_no_login", true).
		Is("at_hash", sha256Prefix(access, 16)).Is("c_hash", sha256Prefix(code, 16))

	var keys jose.JSONWebKeySet
	if err := json.Unmarshal([]byte(s.Get("", defaultProvider+"/.well-known/keys").Want(200).Raw), &keys); err != nil {
		t.Fatal(err)
	}
	signed, err := jose.ParseSignedCompact(tokens.Text("id_token"), idtoken.Algorithms)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := signed.Verify(&keys); err != nil {
		t.Errorf("the published keys do not verify the ID token: %v", err)
	}
	s.Redeem(code).OAuthError(400, "invalid_grant")
	if info := s.UserInfo(access).Want(200).Is("sub", s.Entity); len(info.Body) != 1 {
		t.Errorf("user info without scopes: got %s, want only the subject", info.Raw)
	}
	s.Get(access, "auth/token/lookup-self").Want(403)
	s.Get(access, defaultProvider+"/userinfo").OAuthError(401, "invalid_token")
	s.UserInfo(s.Bob).OAuthError(401, "invalid_token")
	s.Post(rootID, "identity/oidc/introspect", obj{"token": tokens.Text("id_token")}).Is("active", false)
	s.WantNotInLog(code, access, s.ClientSecret)
}

func TestAuthorizeByGet(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	path := defaultProvider + "/authorize?response_type=code&scope=openid&client_id=" + s.ClientID +
		"&redirect_uri=" + apitest.WikiCallback
	s.Redeem(s.Call("GET", s.Bob, path, nil, "X-Grove-Consistency", "stale").Want(200).Text("code")).Want(200)
	s.Get(s.Bob, path+"&redirect_uri=https://other.example/").Want(400).Is("iss", nil)
	s.Get("", path).Want(403)
}

func TestTokensEndWithTheLogin(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Clock = s.Clock.Add(99 * time.Hour)
	tokens, code := s.Redeem(s.Code()).Is("expires_in", 3600), s.Code()
	tokens.IDClaims().Is("exp", s.Clock.Unix()+3600)
	s.Post(s.Bob, "auth/token/revoke-self", nil).Want(204)
	s.UserInfo(tokens.Text("access_token")).OAuthError(401, "invalid_token")
	s.Redeem(code).OAuthError(400, "invalid_grant")
}

func TestAuthorizationErrors(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	challenge := strings.Repeat("a", 43)
	for _, c := range []struct {
		parameters obj
		code       string
		redirects  bool
	}{
		{obj{"client_id": ""}, "invalid_client_id", false},
		{obj{"client_id": "other", "response_type": "token"}, "invalid_client_id", false},
		{obj{"redirect_uri": ""}, "invalid_request", false},
		{obj{"redirect_uri": apitest.WikiCallback + "/", "scope": ""}, "invalid_redirect_uri", false},
		{obj{"response_type": ""}, "invalid_request", true},
		{obj{"response_type": "code id_token"}, "unsupported_response_type", true},
		{obj{"response_mode": "fragment"}, "invalid_request", true},
		{obj{"scope": "OpenID"}, "invalid_request", true},
		{obj{"request": "x"}, "request_not_supported", true},
		{obj{"request_uri": "https://wiki.example/r"}, "request_uri_not_supported", true},
		{obj{"nonce": strings.Repeat("n", 2049)}, "invalid_request", true},
		{obj{"max_age": "0"}, "invalid_request", true},
		{obj{"max_age": "soon"}, "invalid_request", true},
		{obj{"prompt": "none login"}, "invalid_request", true},
		{obj{"prompt": "create"}, "invalid_request", true},
		{obj{"code_challenge": challenge[1:]}, "invalid_request", true},
		{obj{"code_challenge": challenge + challenge + challenge}, "invalid_request", true},
		{obj{"code_challenge": challenge, "code_challenge_method": "s256"}, "invalid_request", true},
		{obj{"code_challenge_method": "S256"}, "invalid_request", true},
	} {
		before := s.Store.Index
		a := s.Authorize(c.parameters).OAuthError(400, c.code).Is("state", "s").Is("code", nil)
		if redirects := a.At("iss") == defaultIssuer; redirects != c.redirects || s.Store.Index != before {
			t.Errorf("%v: got %s and %d writes, want iss: %v and no write", c.parameters, a.Raw, s.Store.Index-before, c.redirects)
		}
	}
	s.Post(s.Bob, "identity/oidc/provider/none/authorize", obj{"client_id": s.ClientID}).OAuthError(400, "invalid_request")
	s.Post(rootID, defaultProvider, obj{"allowed_client_ids": "other"}).Want(204)
	s.Authorize().OAuthError(400, "unauthorized_client")
}

func TestOnlyAnOwnLoginAuthorizes(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Put(rootID, "sys/policies/acl/parent", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	s.Post(rootID, "identity/entity/id/"+s.Entity, obj{"policies": "parent"}).Want(204)
	login := s.Bob
	for _, id := range []string{rootID, s.ChildOf(login, obj{}), s.Batch(login, obj{})} {
		s.Bob = id
		s.Authorize().OAuthError(400, "access_denied")
	}
}

func TestAgeOfTheLogin(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	loggedIn := s.Clock.Unix()
	s.Clock = s.Clock.Add(30 * time.Second)
	s.Authorize(obj{"max_age": 29}).OAuthError(400, "max_age_violation")
	s.Authorize(obj{"max_age": 29, "prompt": "none"}).OAuthError(400, "login_required")
	s.Redeem(s.Code(obj{"max_age": 30})).IDClaims().Is("auth_time", loggedIn)
	s.Redeem(s.Code(obj{"prompt": "login"})).IDClaims().Is("auth_time", loggedIn)
	s.Clock = s.Clock.Add(31 * time.Second)
	s.Authorize(obj{"prompt": "login", "max_age": 3600}).OAuthError(400, "max_age_violation")
	s.Authorize(obj{"prompt": "consent"}).Want(200)
	s.Authorize(obj{"prompt": "select_account"}).OAuthError(400, "max_age_violation")
}

func TestEmptyClaimsAreLeftOut(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Post(rootID, "identity/oidc/scope/profile", obj{
		"template": `{"email": {{identity.entity.metadata.email}}, "id": {{identity.entity.id}}}`,
	}).Want(204)
	s.Post(rootID, defaultProvider, obj{"scopes_supported": "profile"}).Want(204)
	tokens := s.Redeem(s.Code(obj{"scope": "openid profile"}))
	tokens.IDClaims().Is("id", s.Entity).Is("email", nil)
	s.UserInfo(tokens.Text("access_token")).Is("id", s.Entity).Is("email", nil)
}

func TestCodeLivesOneMinute(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	first, second := s.Code(), s.Code()
	s.Clock = s.Clock.Add(59 * time.Second)
	s.Redeem(first).Want(200)
	s.Clock = s.Clock.Add(time.Second)
	s.Redeem(second).OAuthError(400, "invalid_grant")
}

func TestRefusedTokenRequests(t *testing.T) {
	t.Parallel()
	s := newSignIn(t, obj{"redirect_uris": arr{apitest.WikiCallback, "https://wiki.example/second"}})
	s.Post(rootID, "identity/oidc/client/other", obj{"key": "fast", "client_type": "public", "client_id": "other"}).Want(204)
	verifier := strings.Repeat("v", 43)
	pkce := obj{"code_challenge": sha256Prefix(verifier, 32), "code_challenge_method": "S256"}
	for _, c := range []struct {
		parameters obj
		status     int
		code       string
		spends     bool
	}{
		{obj{"client_secret": s.ClientSecret + "x"}, 401, "invalid_client", false},
		{obj{"client_secret": ""}, 401, "invalid_client", false},
		{obj{"client_id": "unknown"}, 401, "invalid_client", false},
		{obj{"client_id": ""}, 400, "invalid_request", false},
		{obj{"grant_type": ""}, 400, "invalid_request", false},
		{obj{"grant_type": "refresh_token"}, 400, "unsupported_grant_type", false},
		{obj{"redirect_uri": ""}, 400, "invalid_request", false},
		{obj{"client_id": "other", "code": "guess"}, 400, "invalid_grant", false},
		{obj{"client_id": "other"}, 400, "invalid_grant", true},
		{obj{"redirect_uri": "https://wiki.example/second"}, 400, "invalid_grant", true},
		{obj{"code_verifier": ""}, 400, "invalid_request", true},
		{obj{"code_verifier": pkce["code_challenge"]}, 400, "invalid_grant", true},
	} {
		code, proof := s.Code(pkce), obj{"code_verifier": verifier}
		before := s.Store.Index
		s.Redeem(code, proof, c.parameters).OAuthError(c.status, c.code)
		wrote := s.Store.Index != before
		if spent := s.Redeem(code, proof).Status != 200; spent != c.spends || wrote != c.spends {
			t.Errorf("%v: spent the code: %v, wrote: %v, want %v", c.parameters, spent, wrote, c.spends)
		}
	}
	s.Redeem(s.Code(), obj{"code_verifier": verifier}).OAuthError(400, "invalid_request")
	s.Redeem(s.Code(obj{"code_challenge": verifier}), obj{"code_verifier": verifier}).Want(200)
	s.Get("", defaultProvider+"/token").OAuthError(405, "invalid_request")
}

func TestCodeAndAccessTokenBelongToTheirProvider(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	const other = "identity/oidc/provider/other"
	s.Post(rootID, other, obj{"allowed_client_ids": "*"}).Want(204)
	s.Post("", other+"/token", obj{
		"grant_type": "authorization_code", "code": s.Code(), "redirect_uri": apitest.WikiCallback,
		"client_id": s.ClientID, "client_secret": s.ClientSecret,
	}).OAuthError(400, "invalid_grant")
	bearer := "Bearer " + s.Redeem(s.Code()).Text("access_token")
	s.Call("GET", "", other+"/userinfo", nil, "Authorization", bearer).OAuthError(401, "invalid_token")
}

func TestPublicClientWithAURLAsItsID(t *testing.T) {
	t.Parallel()
	s := newSignIn(t, obj{"client_type": "public", "client_id": "https://wiki.example/client.json"})
	s.Authorize().OAuthError(400, "invalid_request")
	verifier := strings.Repeat("v", 43)
	s.Call("POST", "", defaultProvider+"/token", obj{
		"grant_type": "authorization_code", "code": s.Code(obj{"code_challenge": verifier}),
		"redirect_uri": apitest.WikiCallback, "code_verifier": verifier,
	}, "Authorization", apitest.BasicAuth(url.QueryEscape(s.ClientID)+":")).IDClaims().Is("aud", s.ClientID)
}

func TestChangedSettingsStopCodesAndAccessTokens(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change          func(*apitest.SignIn)
		token, userInfo int
	}{
		"no assignment": {func(s *apitest.SignIn) { s.Post(rootID, wikiClient, obj{"assignments": ""}).Want(204) }, 400, 403},
		"no redirect":   {func(s *apitest.SignIn) { s.Post(rootID, wikiClient, obj{"redirect_uris": ""}).Want(204) }, 400, 200},
		"deleted":       {func(s *apitest.SignIn) { s.Delete(rootID, wikiClient).Want(204) }, 401, 403},
		"replaced": {func(s *apitest.SignIn) {
			s.Delete(rootID, wikiClient).Want(204)
			s.Post(rootID, wikiClient, obj{"key": "fast", "assignments": "allow_all"}).Want(204)
		}, 401, 403},
		"not at the provider": {func(s *apitest.SignIn) {
			s.Post(rootID, defaultProvider, obj{"allowed_client_ids": ""}).Want(204)
		}, 401, 403},
		"not at the key": {func(s *apitest.SignIn) {
			s.Post(rootID, "identity/oidc/key/fast", obj{"allowed_client_ids": ""}).Want(204)
		}, 401, 200},
		"disabled entity": {func(s *apitest.SignIn) {
			s.Post(rootID, "identity/entity/id/"+s.Entity, obj{"disabled": true}).Want(204)
		}, 400, 401},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSignIn(t)
			access, code := s.Redeem(s.Code()).Text("access_token"), s.Code()
			c.change(s)
			s.Redeem(code).Want(c.token)
			s.UserInfo(access).Want(c.userInfo)
		})
	}
}

func TestAssignmentNamesEntitiesAndInheritedGroups(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	const assignment = "identity/oidc/assignment/staff"
	s.Post(rootID, assignment, obj{"entity_ids": "*"}).Want(204).Advises("admits nobody")
	s.Post(rootID, wikiClient, obj{"assignments": "staff"}).Want(204)
	s.Authorize().OAuthError(400, "access_denied")
	s.Post(rootID, assignment, obj{"entity_ids": strings.ToUpper(s.Entity)}).Want(204)
	s.Code()
	team := s.Post(rootID, "identity/group", obj{"name": "team", "member_entity_ids": s.Entity}).Text("data.id")
	all := s.Post(rootID, "identity/group", obj{"name": "all", "member_group_ids": team}).Text("data.id")
	s.Post(rootID, assignment, obj{"entity_ids": "", "group_ids": all}).Want(204)
	access := s.Redeem(s.Code()).Text("access_token")
	s.UserInfo(access).Want(200)
	s.Delete(rootID, "identity/group/id/"+team).Want(204)
	s.UserInfo(access).OAuthError(403, "access_denied")
}

func TestClaimsOfScopes(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.Post(rootID, "identity/entity/id/"+s.Entity, obj{"metadata": obj{"email": `b", "sub": "x`}}).Want(204)
	s.Post(rootID, "identity/oidc/scope/email", obj{"template": `{"email": {{identity.entity.metadata.email}}}`}).Want(204)
	s.Post(rootID, "identity/oidc/scope/fixed", obj{"template": `{"email": "all@example.com"}`}).Want(204)
	s.Post(rootID, "identity/oidc/scope/hidden", obj{"template": `{"hidden": 1}`}).Want(204)
	s.Post(rootID, "identity/oidc/scope/empty", nil).Want(204)
	s.Post(rootID, defaultProvider, obj{"scopes_supported": "email,fixed,empty"}).Want(200).
		Warns("the scopes email and fixed have the conflicting top-level claim email: a sign-in that asks for both fails")
	s.Redeem(s.Code(obj{"scope": "openid email fixed"})).OAuthError(400, "invalid_request")

	tokens := s.Redeem(s.Code(obj{"scope": "email openid hidden empty email"})).Is("scope", "openid email empty")
	access := tokens.Text("access_token")
	for _, claims := range []*apitest.Response{tokens.IDClaims(), s.UserInfo(access)} {
		claims.Is("sub", s.Entity).Is("email", `b", "sub": "x`).Is("hidden", nil)
	}
	s.Post(rootID, defaultProvider, obj{"scopes_supported": "hidden"}).Want(204)
	s.UserInfo(access).Want(200).Is("email", nil).Is("hidden", nil)
}

func TestPruningSparesSubjects(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	s.CreateBob("others")
	s.Login("others", "pw").Want(200)
	s.Redeem(s.Code()).Want(200)
	s.Clock = s.Clock.Add(100 * 24 * time.Hour)
	s.Post(rootID, "sys/grove/entities/prune", obj{"unused_for": "90d"}).Is("data.entities", 1)
	s.Login("people", "pw").Is("auth.entity_id", s.Entity)
}

func TestSignInIsAudited(t *testing.T) {
	t.Parallel()
	audited := apitest.NewAuditedServer(t)
	s := audited.AddSignIn()
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit = audited.Trail })
	audited.Enable("file", audited.File)
	code := s.Code()
	tokens := s.Redeem(code).Want(200)
	_, response := audited.Last()
	for field, want := range map[string]string{
		"auth.entity_id": s.Entity, "response.auth.display_name": "sign-in-wiki", "request.data.client_id": s.ClientID,
	} {
		if response[field] != want {
			t.Errorf("%s of the token's record: got %v, want %s", field, response[field], want)
		}
	}
	s.UserInfo(tokens.Text("access_token")).Want(200)
	s.Get(rootID, wikiClient).Want(200)
	log, err := os.ReadFile(audited.File)
	if err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{code, s.ClientSecret, tokens.Text("access_token"), tokens.Text("id_token")} {
		if strings.Contains(string(log), secret) {
			t.Errorf("the audit log has the secret %s", secret)
		}
	}
}

func TestProviderDiscovery(t *testing.T) {
	t.Parallel()
	s := newSignIn(t)
	discovery := s.Get("", defaultProvider+"/.well-known/openid-configuration").Want(200).Is("issuer", defaultIssuer).
		Is("authorization_endpoint", "https://grove.example/ui/vault/"+defaultProvider+"/authorize").
		Is("code_challenge_methods_supported", []string{"S256", "plain"}).HasHeader("Cache-Control", "max-age=3600")
	w := httptest.NewRecorder()
	s.Handler.ServeHTTP(w, httptest.NewRequest("GET", "/.well-known/oauth-authorization-server/v1/"+defaultProvider, nil))
	if w.Body.String() != discovery.Raw {
		t.Errorf("metadata of RFC 8414: got %d %s, want %s", w.Code, w.Body, discovery.Raw)
	}
	s.Get("", defaultProvider+"/check?client_id="+s.ClientID+"&redirect_uri="+apitest.WikiCallback).Is("client", "wiki")

	s.Post(rootID, "identity/oidc/key/unused", obj{"algorithm": "EdDSA"}).Want(204)
	if keys := s.Get("", defaultProvider+"/.well-known/keys").Raw; !strings.Contains(keys, "ES256") || strings.Contains(keys, "EdDSA") {
		t.Errorf("got the keys %s, want only those of the client", keys)
	}
	s.Post(rootID, defaultProvider, obj{"allowed_client_ids": "other"}).Want(204)
	s.Get("", defaultProvider+"/.well-known/keys").Is("keys", []string{})
	s.Get("", "identity/oidc/provider/none/.well-known/keys").Want(404)
}
