package oauthapi_test

import (
	"encoding/base64"
	"encoding/json"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/ui"
	"github.com/tokengrove/grove/test/testservices"
)

// requirement is a rule that RFC 9700 sets for an authorization server. The rules for clients and resource
// servers are left out.
type requirement struct {
	sections string
	level    string // MUST, or SHOULD for all that is recommended
	rule     string
	// exception says why the rule does not apply, or why Grove departs from a SHOULD. check then shows
	// the behavior on which that reason rests.
	exception string
	check     func(*consentServer)
}

var rfc9700 = []requirement{
	{"2.1, 4.1.3", "MUST", "redirect URIs are compared as strings", "", redirectsMatchExactly},
	{"4.1.3", "MUST", "the port of a loopback redirect may vary", "", loopbackPortsVary},
	{"2.1, 4.11.2", "MUST", "a wrong client or redirect URI leads to no redirect", "", noOpenRedirect},
	{"2.1, 4.11", "MUST", "the sign-in page is no open redirector", "", signInStaysOnTheSite},
	{"4.11.2", "MUST", "the person is authenticated before any redirect", "", loginPrecedesRedirect},
	{"4.11.2", "SHOULD", "automatic redirects go only to trusted URIs", "", onlyAdministratorsRegister},
	{"2.1, 4.4.2", "SHOULD", "responses name their issuer, for clients that must prevent mix-ups", "", responsesNameIssuer},
	{"2.1, 4.12", "MUST", "no redirect forwards a posted form: never 307", "", formsAreNotForwarded},
	{"4.12", "SHOULD", "an HTTP redirect after a form is a 303", "", formsAreNotForwarded},
	{"2.1.1", "MUST", "PKCE is supported, and public clients use it", "", publicClientsNeedPKCE},
	{"2.1.1, 4.8.2", "MUST", "a challenge is bound to its code, and enforced", "", verifierIsEnforced},
	{"2.1.1, 4.8.2", "MUST", "a verifier without a challenge is refused", "", noPKCEDowngrade},
	{"2.1.1, 4.7.1", "MUST", "clients can detect PKCE", "", metadataIsPublished},
	{"2.1.1, 4.5.3.2", "MUST", "the ID token of a code has the nonce of its request", "", nonceIsBound},
	{"2.1.2", "SHOULD", "no access token is in an authorization response", "", onlyTheCodeFlow},
	{"2.2.1, 4.9.3, 4.10", "SHOULD", "access tokens are bound to their sender",
		"departs: only a login that is bound to a certificate passes its binding on, and there is no DPoP", bindingIsInherited},
	{"2.2.2, 4.14.2", "MUST", "refresh tokens are bound, rotated and protected, and expire",
		"does not apply: there are no refresh tokens", noRefreshTokens},
	{"2.3, 4.9.3, 4.10", "SHOULD", "access tokens have one audience", "", tokensHaveOneAudience},
	{"2.3", "SHOULD", "access tokens have the least rights, on certain resources and actions", "", tokensHaveFewRights},
	{"2.4", "MUST", "there is no password grant", "", noPasswordGrant},
	{"2.5", "SHOULD", "clients that can keep a secret authenticate", "", confidentialClientsAuthenticate},
	{"2.5", "SHOULD", "clients authenticate with asymmetric keys",
		"departs: as in Vault, a client has a secret, which is stored encrypted", secretsAreEncrypted},
	{"2.6", "SHOULD", "the server publishes its metadata", "", metadataIsPublished},
	{"2.6, 4.15.1", "SHOULD", "a client influences neither its ID nor a subject", "", clientsChooseNoIdentity},
	{"2.6", "MUST", "only loopback redirect URIs have the scheme http", "", noPlainHTTPRedirects},
	{"2.6", "SHOULD", "the server's own endpoints use TLS",
		"departs: the operator chooses the issuer, and gets a warning for http outside loopback", plainHTTPIssuerWarns},
	{"2.6, 4.17.2", "MUST", "messages inside the browser go to verified origins",
		"does not apply: the response is always in the query", onlyTheCodeFlow},
	{"2.6", "MUST", "the authorization endpoint has no CORS", "", noCORS},
	{"2.6, 4.13", "MUST", "a proxy that ends TLS cleans the headers, and its link is protected",
		"does not apply: it concerns the operator's proxy, and no URL comes from a header", headersChangeNoURL},
	{"4.2.4", "SHOULD", "the pages load nothing from third parties, and send them no Referer", "", pagesLeakNothing},
	{"4.2.4", "MUST", "a code works once", "", codesWorkOnce},
	{"4.2.4", "SHOULD", "a replayed code revokes its tokens",
		"departs: a spent code leaves no record, and a client's retry would end its own token", replayRevokesNothing},
	{"4.2.4, 4.5", "MUST", "a code is bound to its client and redirect URI, and is short-lived", "", codesAreBound},
	{"4.3.2", "MUST", "no access token is taken from a URL", "", noTokensInURLs},
	{"4.16", "MUST", "the pages cannot be framed", "", pagesCannotBeFramed},
	{"4.16", "SHOULD", "a content security policy says so, and so does a header for old browsers", "", pagesCannotBeFramed},
	{"4.16", "SHOULD", "administrators can allow origins to frame the pages",
		"departs: no origin may frame them", pagesCannotBeFramed},
}

func TestRFC9700(t *testing.T) {
	t.Parallel()
	for _, r := range rfc9700 {
		t.Run(r.sections+" "+r.rule, func(t *testing.T) {
			t.Parallel()
			if r.level == "MUST" && strings.HasPrefix(r.exception, "departs") {
				t.Errorf("got the exception %q, want none from a MUST", r.exception)
			}
			r.check(newConsentServer(t))
		})
	}
}

var signInScope = obj{"scope": "openid"}

const wikiSecret = "the-secret-of-the-wiki-has-32-characters"

// addWiki adds a confidential client. It returns the parameters that replace those of the client "agent",
// and turn PKCE off.
func (s *consentServer) addWiki() (authorization, redemption obj) {
	s.Post(rootID, "identity/oidc/client/wiki", obj{
		"client_id": "wiki-id", "client_secret": wikiSecret, "key": "fast", "assignments": "allow_all",
		"redirect_uris": apitest.AgentRedirect,
	}).Want(204)
	return obj{"client_id": "wiki-id", "scope": "openid", "code_challenge": "", "code_challenge_method": ""},
		obj{"client_id": "wiki-id", "client_secret": wikiSecret, "code_verifier": ""}
}

func (s *consentServer) code(parameters obj) string {
	s.Helper()
	return s.AskForCode(s.login, parameters).Want(200).Text("code")
}

func (s *consentServer) metadata(headers ...string) *apitest.Response {
	s.Helper()
	return s.Call("GET", "", ".well-known/oauth-authorization-server/v1/identity/oidc/provider/default", nil, headers...).Want(200)
}

// The addresses of the authorization endpoint, and of the page that follows the login.
const (
	endpointPage = "/ui/vault/identity/oidc/provider/default/authorize"
	decisionPage = "/ui/authorize/default"
)

// consentQuery returns a valid request for a consent. changes holds names and values that replace its own.
func consentQuery(changes ...string) string {
	query := url.Values{
		"client_id": {"agent-id"}, "redirect_uri": {apitest.AgentRedirect}, "response_type": {"code"}, "resource": {notesURI},
		"code_challenge": {strings.Repeat("a", 43)}, "code_challenge_method": {"S256"},
	}
	for pair := range slices.Chunk(changes, 2) {
		query.Set(pair[0], pair[1])
	}
	return query.Encode()
}

// browse requests a page, in a session of that login unless it is "".
func (s *consentServer) browse(login, method, address, form string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(s.Listener.Context(), method, address, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if login != "" {
		session, _ := json.Marshal(obj{"id": login})
		r.AddCookie(&http.Cookie{Name: "grove_session", Value: base64.RawURLEncoding.EncodeToString(session)})
	}
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	w := httptest.NewRecorder()
	ui.New(s.Handler.(httpapi.Handler), hclog.NewNullLogger()).ServeHTTP(w, r)
	if w.Code == http.StatusNotFound && method != http.MethodOptions {
		s.Fatalf("%s %s: got 404, want a page", method, address)
	}
	return w
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)" value="([^"]*)">`)

// consentPages returns the consent page, and the page that follows the button Allow.
func (s *consentServer) consentPages() (shown, allowed *httptest.ResponseRecorder) {
	s.Helper()
	address := decisionPage + "?" + consentQuery()
	shown = s.browse(s.login, "GET", address, "")
	form := url.Values{"decision": {"allow"}}
	for _, field := range hiddenField.FindAllStringSubmatch(shown.Body.String(), -1) {
		form.Set(field[1], html.UnescapeString(field[2]))
	}
	allowed = s.browse(s.login, "POST", address, form.Encode())
	if !strings.Contains(allowed.Body.String(), apitest.AgentRedirect+"?code=") {
		s.Fatalf("got %d %s, want the way to the client with a code", allowed.Code, allowed.Body)
	}
	return shown, allowed
}

// postPassword sends Bob's password with the sign-in form, which then leads to next.
func (s *consentServer) postPassword(next string) *httptest.ResponseRecorder {
	s.Helper()
	s.Post(rootID, "sys/auth/people/tune", obj{"listing_visibility": "unauth"}).Want(204)
	address := "/ui/sign-in?with=people&next=" + url.QueryEscape(next)
	shown := s.browse("", "GET", address, "")
	form := url.Values{"username": {"bob"}, "password": {"pw"}}
	for _, field := range hiddenField.FindAllStringSubmatch(shown.Body.String(), -1) {
		form.Set(field[1], html.UnescapeString(field[2]))
	}
	cookie, _, _ := strings.Cut(shown.Header().Get("Set-Cookie"), ";")
	return s.browse("", "POST", address, form.Encode(), "Cookie", cookie)
}

// passcodePage makes Bob's logins need a passcode, and returns the page that asks for it.
func (s *consentServer) passcodePage() *httptest.ResponseRecorder {
	s.Helper()
	method := s.Post(rootID, "identity/mfa/method/totp", obj{"issuer": "Grove"}).Want(200).Text("data.method_id")
	s.Post(rootID, "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": s.entity}).Want(200)
	s.Post(rootID, "identity/mfa/login-enforcement/all", obj{"mfa_method_ids": method, "identity_entity_ids": s.entity})
	w := s.postPassword("")
	if !strings.Contains(w.Body.String(), "Enter your passcode") {
		s.Fatalf("got %d %s, want the passcode page", w.Code, w.Body)
	}
	return w
}

// wantNoWayTo fails if a page redirects or links to an origin.
func (s *consentServer) wantNoWayTo(origin string, w *httptest.ResponseRecorder) {
	s.Helper()
	for _, text := range []string{w.Header().Get("Location"), w.Header().Get("Refresh"), w.Body.String()} {
		if strings.Contains(text, origin) {
			s.Errorf("got %d with %.2000s, want no way to %s", w.Code, text, origin)
		}
	}
}

func redirectsMatchExactly(s *consentServer) {
	for _, uri := range []string{
		"https://agent.example/callback/", "https://agent.example/callback/../x", "https://agent.example/Callback",
		"https://agent.example/callback?a=b", "https://agent.example/callback#a", "https://agent.example/%63allback",
		"https://AGENT.example/callback", "https://agent.example:443/callback", "https://agent.example.org/callback",
		"https://a.agent.example/callback", "https://agent.example@other.example/callback", "http://agent.example/callback",
	} {
		s.AskForCode(s.login, obj{"scope": "openid", "redirect_uri": uri}).Is("error", "invalid_redirect_uri")
	}
	s.Post(rootID, "identity/oidc/client/agent", obj{"redirect_uris": "https://agent.example/*"}).Want(204) // a plain character
	s.AskForCode(s.login, signInScope).Is("error", "invalid_redirect_uri")
}

func loopbackPortsVary(s *consentServer) {
	for uri, status := range map[string]int{
		"http://127.0.0.1:4711/callback": 200, "http://127.0.0.1:4711/other": 400, "http://127.0.0.2:4711/callback": 400,
		"http://127.0.0.1:1@other.example/callback": 400, "http://127.0.0.1.other.example/callback": 400,
	} {
		s.AskForCode(s.login, obj{"resource": notesURI, "redirect_uri": uri}).Want(status)
	}
}

func noOpenRedirect(s *consentServer) {
	for _, page := range []string{endpointPage, decisionPage} {
		for _, login := range []string{"", s.login} {
			for _, prompt := range []string{"", "none"} {
				wrongURI := consentQuery("redirect_uri", "https://other.example", "prompt", prompt)
				s.wantNoWayTo("https://other.example", s.browse(login, "GET", page+"?"+wrongURI, ""))
				wrongClient := consentQuery("client_id", "other", "prompt", prompt)
				s.wantNoWayTo(apitest.AgentRedirect, s.browse(login, "GET", page+"?"+wrongClient, ""))
			}
		}
	}
}

func signInStaysOnTheSite(s *consentServer) {
	for _, next := range []string{
		"https://other.example/ui/", "//other.example/ui/", `/\other.example`, "/ui/..//other.example", "/\t/other.example",
	} {
		if w := s.postPassword(next); w.Header().Get("Location") != "/ui/" {
			s.Errorf("next=%q: got %d to %q, want /ui/", next, w.Code, w.Header().Get("Location"))
		}
	}
}

func loginPrecedesRedirect(s *consentServer) {
	w := s.browse("", "GET", endpointPage+"?"+consentQuery("response_type", "wrong"), "")
	s.wantNoWayTo(apitest.AgentRedirect, w)
	if to := w.Header().Get("Location"); !strings.HasPrefix(to, "/ui/sign-in") {
		s.Errorf("got %d to %q, want the login", w.Code, to)
	}
}

func onlyAdministratorsRegister(s *consentServer) {
	uris := obj{"redirect_uris": arr{"https://other.example"}}
	s.Post(s.login, "identity/oidc/client/mine", uris).Want(403)
	s.Post("", apitest.ProviderPath+"register", uris).Want(400)
}

func responsesNameIssuer(s *consentServer) {
	issuer := s.metadata().Is("authorization_response_iss_parameter_supported", true).Text("issuer")
	s.AskForCode(s.login, signInScope).Want(200).Is("iss", issuer)
	s.AskForCode(s.login, nil).Want(400).Is("iss", issuer)
	if _, allowed := s.consentPages(); !strings.Contains(allowed.Body.String(), "iss="+url.QueryEscape(issuer)) {
		s.Errorf("got %s, want the issuer in the response", allowed.Body)
	}
}

func formsAreNotForwarded(s *consentServer) {
	if w := s.browse("", "POST", endpointPage, consentQuery()); w.Code != http.StatusSeeOther {
		s.Errorf("a posted request: got %d, want 303", w.Code)
	}
	if w := s.postPassword(decisionPage + "?" + consentQuery()); w.Code != http.StatusSeeOther {
		s.Errorf("the password form: got %d, want 303", w.Code)
	}
	if _, allowed := s.consentPages(); allowed.Code != http.StatusOK {
		s.Errorf("the consent form: got %d, want a page that leads on by GET", allowed.Code)
	}
}

func publicClientsNeedPKCE(s *consentServer) {
	s.AskForCode(s.login, obj{"scope": "openid", "code_challenge": "", "code_challenge_method": ""}).Is("error", "invalid_request")
	s.RedeemCode(s.code(signInScope), nil).Want(200)
	wiki, _ := s.addWiki()
	s.Post(rootID, notesPath, obj{"clients": "wiki"}).Want(204)
	s.AskForCode(s.login, apitest.Merged(wiki, obj{"resource": notesURI})).Is("error", "invalid_request")
}

func verifierIsEnforced(s *consentServer) {
	for _, verifier := range []string{"", apitest.CodeVerifier + "x"} {
		s.RedeemCode(s.code(signInScope), obj{"code_verifier": verifier}).Want(400)
		s.RedeemCode(s.ConsentCode(s.login, ""), obj{"code_verifier": verifier}).Want(400)
	}
	_, asWiki := s.addWiki()
	s.RedeemCode(s.code(obj{"client_id": "wiki-id", "scope": "openid"}), asWiki).Want(400)
}

func noPKCEDowngrade(s *consentServer) {
	wiki, asWiki := s.addWiki()
	s.RedeemCode(s.code(wiki), asWiki).Want(200)
	asWiki["code_verifier"] = apitest.CodeVerifier
	s.RedeemCode(s.code(wiki), asWiki).Want(400)
}

func nonceIsBound(s *consentServer) {
	wiki, asWiki := s.addWiki()
	codes := map[string]string{}
	for _, nonce := range []string{"first", "second"} {
		codes[nonce] = s.code(apitest.Merged(wiki, obj{"nonce": nonce}))
	}
	for nonce, code := range codes {
		s.RedeemCode(code, asWiki).Want(200).IDClaims().Is("nonce", nonce)
	}
}

func metadataIsPublished(s *consentServer) {
	a := s.metadata().Is("issuer", "https://grove.example/v1/identity/oidc/provider/default")
	if methods, _ := a.At("code_challenge_methods_supported").(arr); !slices.Contains(methods, "S256") {
		s.Errorf("got the methods %v, want S256 among them", methods)
	}
}

func onlyTheCodeFlow(s *consentServer) {
	for _, kind := range []string{"token", "id_token", "code token", "code id_token token"} {
		s.AskForCode(s.login, obj{"scope": "openid", "response_type": kind}).Is("error", "unsupported_response_type")
	}
	for _, mode := range []string{"web_message", "fragment"} {
		s.AskForCode(s.login, obj{"scope": "openid", "response_mode": mode}).Is("error", "invalid_request")
	}
}

func bindingIsInherited(s *consentServer) {
	certificate := testservices.NewAuthority(s.T, "people", s.Clock).Issue("bob")
	s.TLS = testservices.State(s.T, certificate)
	s.Post(rootID, "auth/people/users/bob", obj{"token_bind_certificate": true}).Want(204)
	s.logIn()
	id := s.ConsentToken(s.login, "")
	s.introspect(id).Is("active", false)
	s.OAuth("introspect", "verifies_cnf=true&token="+id).Is("active", true).Is("cnf", confirmationOf(certificate))
}

func noRefreshTokens(s *consentServer) {
	s.RedeemCode(s.code(obj{"scope": "openid offline_access"}), nil).Want(200).Is("refresh_token", nil)
	s.RedeemCode(s.ConsentCode(s.login, "offline_access"), nil).Want(200).Is("refresh_token", nil)
	s.RedeemCode("", obj{"grant_type": "refresh_token", "refresh_token": s.login}).Is("error", "unsupported_grant_type")
}

func tokensHaveOneAudience(s *consentServer) {
	signIn, consent := s.SignInToken(s.login), s.ConsentToken(s.login, "")
	s.check(consent, notesURI, "app/notes/1").Want(200)
	for _, id := range []string{signIn, consent} {
		s.check(id, "https://mail.example", "app/notes/1").Want(401)
		s.Get(id, "sys/mounts").Want(403)
	}
	s.Post(rootID, "identity/oidc/provider/other", obj{"allowed_client_ids": "*"})
	s.Call("GET", "", apitest.ProviderPath+"userinfo", nil, "Authorization", "Bearer "+signIn).Want(200)
	s.Call("GET", "", "identity/oidc/provider/other/userinfo", nil, "Authorization", "Bearer "+signIn).Want(401)
}

func tokensHaveFewRights(s *consentServer) {
	id := s.ConsentToken(s.login, "notes")
	for path, status := range map[string]int{"app/notes/1": 200, "app/team/1": 403, "app/mail": 403} {
		s.check(s.login, "", path).Want(200)
		s.check(id, notesURI, path).Want(status)
	}
}

func noPasswordGrant(s *consentServer) {
	s.RedeemCode("", obj{"grant_type": "password", "username": "bob", "password": "pw"}).Is("error", "unsupported_grant_type")
	s.OAuth("token", "grant_type=password&username=bob&password=pw").Is("error", "unsupported_grant_type")
}

func confidentialClientsAuthenticate(s *consentServer) {
	wiki, asWiki := s.addWiki()
	code := s.code(wiki)
	for _, secret := range []string{"", wikiSecret + "x"} {
		s.RedeemCode(code, obj{"client_id": "wiki-id", "client_secret": secret, "code_verifier": ""}).Want(401)
	}
	s.RedeemCode(code, asWiki).Want(200)
}

func secretsAreEncrypted(s *consentServer) {
	s.addWiki()
	s.WantNotInLog(wikiSecret, base64.StdEncoding.EncodeToString([]byte(wikiSecret)))
}

func clientsChooseNoIdentity(s *consentServer) {
	s.Post("", apitest.ProviderPath+"register", obj{
		"redirect_uris": arr{apitest.AgentRedirect}, "client_id": s.entity, "client_name": "bob",
	}).Want(201).Is("client_id", "agent-id").Is("client_name", "agent")
	s.RedeemCode("", obj{"grant_type": "client_credentials"}).Is("error", "unsupported_grant_type")
	s.introspect(s.ConsentToken(s.login, "")).Is("sub", s.entity).Is("client_id", "agent-id")
}

func noPlainHTTPRedirects(s *consentServer) {
	for uri, status := range map[string]int{
		"http://agent.example/cb": 400, "HTTP://agent.example/cb": 400, "http://localhost.example/cb": 400,
		"http://127.0.0.1/cb": 204, "http://[::1]/cb": 204,
	} {
		s.Post(rootID, "identity/oidc/client/agent", obj{"redirect_uris": uri}).Want(status)
	}
}

func plainHTTPIssuerWarns(s *consentServer) {
	for _, path := range []string{"identity/oidc/config", apitest.DefaultProvider} {
		for issuer, want := range map[string]bool{
			"http://grove.example": true, "http://localhost.example": true, "https://grove.example": false,
			"http://127.0.0.1:8200": false, "http://[::1]": false, "http://localhost": false,
		} {
			a := s.Post(rootID, path, obj{"issuer": issuer}).Want(200)
			if got := strings.Contains(a.Raw, "unencrypted"); got != want {
				s.Errorf("%s: got %s, want a warning about HTTP: %v", path, a.Raw, want)
			}
		}
	}
}

func noCORS(s *consentServer) {
	origin := []string{"Origin", "https://agent.example", "Access-Control-Request-Method", "GET"}
	for _, method := range []string{"GET", "POST", "OPTIONS"} {
		for _, h := range []http.Header{
			s.browse(s.login, method, endpointPage+"?"+consentQuery(), "", origin...).Header(),
			s.browse(s.login, method, decisionPage+"?"+consentQuery(), "", origin...).Header(),
			s.Call(method, s.login, apitest.ProviderPath+"authorize?"+consentQuery(), nil, origin...).Header,
		} {
			if allowed := h.Get("Access-Control-Allow-Origin"); allowed != "" {
				s.Errorf("%s: got the allowed origin %q, want none", method, allowed)
			}
		}
	}
}

func headersChangeNoURL(s *consentServer) {
	forged := s.metadata("X-Forwarded-Host", "other.example", "X-Forwarded-Proto", "http", "Forwarded", "host=other.example")
	if want := s.metadata(); string(forged.Raw) != string(want.Raw) {
		s.Errorf("got %s, want %s", forged.Raw, want.Raw)
	}
}

var foreignReference = regexp.MustCompile(`(?:src|href|action)="((?:\w+:|//)[^"]*)"`)

func pagesLeakNothing(s *consentServer) {
	shown, allowed := s.consentPages()
	for _, w := range []*httptest.ResponseRecorder{shown, allowed} {
		for _, reference := range foreignReference.FindAllStringSubmatch(w.Body.String(), -1) {
			if !strings.HasPrefix(reference[1], apitest.AgentRedirect+"?") {
				s.Errorf("got a reference to %s, want only the redirect URI", reference[1])
			}
		}
		if got := w.Header().Get("Referrer-Policy"); got != "same-origin" {
			s.Errorf("got the Referrer-Policy %q, want same-origin", got)
		}
	}
}

func codesWorkOnce(s *consentServer) {
	for _, code := range []string{s.code(signInScope), s.ConsentCode(s.login, "")} {
		s.RedeemCode(code, nil).Want(200)
		s.RedeemCode(code, nil).Is("error", "invalid_grant")
	}
}

func replayRevokesNothing(s *consentServer) {
	code := s.ConsentCode(s.login, "")
	id := s.RedeemCode(code, nil).Want(200).Text("access_token")
	s.RedeemCode(code, nil).Is("error", "invalid_grant")
	s.introspect(id).Is("active", true)
}

func codesAreBound(s *consentServer) {
	_, asWiki := s.addWiki()
	asWiki["code_verifier"] = apitest.CodeVerifier
	s.RedeemCode(s.code(signInScope), asWiki).Is("error", "invalid_grant")
	s.RedeemCode(s.code(signInScope), obj{"redirect_uri": "http://127.0.0.1/callback"}).Is("error", "invalid_grant")
	code := s.code(signInScope)
	s.Clock = s.Clock.Add(time.Minute)
	s.RedeemCode(code, nil).Is("error", "invalid_grant")
}

func noTokensInURLs(s *consentServer) {
	s.Get("", apitest.ProviderPath+"userinfo?access_token="+s.SignInToken(s.login)).Want(401)
}

func pagesCannotBeFramed(s *consentServer) {
	shown, allowed := s.consentPages()
	invalid := s.browse("", "GET", endpointPage+"?"+consentQuery("client_id", "other"), "")
	denied := s.browse(rootID, "GET", decisionPage+"?"+consentQuery(), "")
	if invalid.Code != http.StatusBadRequest || denied.Code != http.StatusForbidden {
		s.Errorf("got %d and %d, want the error pages 400 and 403", invalid.Code, denied.Code)
	}
	signIn := s.browse("", "GET", "/ui/sign-in", "")
	for _, w := range []*httptest.ResponseRecorder{shown, allowed, invalid, denied, signIn, s.passcodePage()} {
		policy, options := w.Header().Get("Content-Security-Policy"), w.Header().Get("X-Frame-Options")
		if !strings.Contains(policy, "frame-ancestors 'none'") || options != "DENY" {
			s.Errorf("got the policy %q and X-Frame-Options %q, want no frames", policy, options)
		}
	}
}
