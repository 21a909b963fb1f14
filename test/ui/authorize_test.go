package ui

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/oidctest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/totptest"
)

const (
	authorizeEndpoint = "/ui/vault/identity/oidc/provider/default/authorize"
	codeVerifier      = "the-verifier-has-at-least-forty-three-characters"
	// awkwardState changes if a step escapes it once too often, or not at all.
	awkwardState = `a b&c=d%2F+"<i>';#`
)

// application is a public client with a site of its own. It uses HTTPS and Grove does not, so the browser treats
// them as different sites.
type application struct {
	s       *server
	URL     string
	request url.Values // its authorization request
}

func (s *server) registerApplication(name string, furtherURIs ...string) *application {
	s.t.Helper()
	site := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "<!doctype html><title>Application</title><p>The application")
	}))
	s.t.Cleanup(site.Close)
	callback := site.URL + "/callback?tenant=a%20b"
	path := "identity/oidc/client/" + url.PathEscape(name)
	s.api("POST", "identity/oidc/config", obj{"issuer": s.URL})
	s.api("POST", "identity/oidc/key/apps", obj{"algorithm": "ES256", "allowed_client_ids": "*"})
	s.api("POST", path, obj{
		"client_type": "public", "key": "apps", "assignments": "allow_all", "redirect_uris": append(furtherURIs, callback),
	})
	challenge := sha256.Sum256([]byte(codeVerifier))
	return &application{s: s, URL: site.URL, request: url.Values{
		"client_id": {s.api("GET", path, nil).Text("data", "client_id")}, "redirect_uri": {callback},
		"response_type": {"code"}, "scope": {"openid"}, "state": {awkwardState},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(challenge[:])}, "code_challenge_method": {"S256"},
	}}
}

// address returns the path and query of the application's request, with other values for some parameters.
func (a *application) address(pairs ...string) string {
	query := maps.Clone(a.request)
	for i := 0; i < len(pairs); i += 2 {
		query.Set(pairs[i], pairs[i+1])
	}
	return authorizeEndpoint + "?" + query.Encode()
}

// sendAway opens the application, and leaves it for Grove with a link or a form.
func (a *application) sendAway(b *browser, method string) {
	b.t.Helper()
	evaluate[bool](b, `location.assign(`+jsLiteral(a.URL+"/start")+`), true`)
	b.waitFor(`location.pathname === "/start"`)
	evaluate[bool](b, fmt.Sprintf(`{
		const form = Object.assign(document.createElement("form"), {method: %s, action: %s});
		for (const [name, [value]] of Object.entries(%s)) form.append(Object.assign(document.createElement("input"), {name, value}));
		document.body.append(form);
		form.submit();
		true
	}`, jsLiteral(method), jsLiteral(b.url+authorizeEndpoint), jsLiteral(a.request)))
}

// awaitAnswer returns the parameters with which the browser comes back.
func (a *application) awaitAnswer(b *browser) url.Values {
	b.t.Helper()
	b.waitFor(`location.href.startsWith(` + jsLiteral(a.URL+"/callback") + `)`)
	return a.readAnswer(evaluate[string](b, "location.href"))
}

func (a *application) readAnswer(address string) url.Values {
	a.s.t.Helper()
	to, err := url.Parse(address)
	if err != nil || !strings.HasPrefix(address, a.request.Get("redirect_uri")+"&") {
		a.s.t.Fatalf("got the address %q, want the redirect URI with an answer", address)
	}
	answer := to.Query()
	if issuer := a.s.URL + "/v1/identity/oidc/provider/default"; answer.Get("state") != awkwardState || answer.Get("iss") != issuer {
		a.s.t.Errorf("got %v, want the state %q and the issuer %s", answer, awkwardState, issuer)
	}
	return answer
}

// redeem returns the access token and the scope for the code in an answer.
func (a *application) redeem(answer url.Values) (token, scope string) {
	a.s.t.Helper()
	rs, err := http.PostForm(a.s.URL+"/v1/identity/oidc/provider/default/token", url.Values{
		"grant_type": {"authorization_code"}, "code": answer["code"], "code_verifier": {codeVerifier},
		"client_id": a.request["client_id"], "redirect_uri": a.request["redirect_uri"], "resource": a.request["resource"],
	})
	if err != nil {
		a.s.t.Fatal(err)
	}
	defer rs.Body.Close()
	var tokens map[string]any
	if err := json.NewDecoder(rs.Body).Decode(&tokens); err != nil || rs.StatusCode != http.StatusOK {
		a.s.t.Fatalf("redeeming %v: got status %d, %v and %v, want a token", answer, rs.StatusCode, tokens, err)
	}
	return fmt.Sprint(tokens["access_token"]), fmt.Sprint(tokens["scope"])
}

var forwardingTag = regexp.MustCompile(`<meta http-equiv="refresh" content="0; url=([^"]*)">`)

// forwardsTo returns the address that the page opens by itself, or "".
func (r response) forwardsTo() string {
	if m := forwardingTag.FindStringSubmatch(r.Body); m != nil {
		return html.UnescapeString(m[1])
	}
	return ""
}

// addAmy creates a user with the password pw, and returns a login of hers.
func (s *server) addAmy(policies ...string) (token, entity string) {
	s.t.Helper()
	s.enablePublicMethod("userpass", "userpass", "")
	s.api("POST", "auth/userpass/users/amy", obj{"password": "pw", "token_policies": append(policies, "default")})
	login := s.api("POST", "auth/userpass/login/amy", obj{"password": "pw"})
	return login.Text("auth", "client_token"), login.Text("auth", "entity_id")
}

func (b *browser) enterAmysPassword() {
	b.t.Helper()
	b.fill("#username", "amy")
	b.fill("#password", "pw")
	b.follow("main button")
}

// behindBalancer makes each request to s.URL reach the next node.
func (s *server) behindBalancer() *server {
	var requests atomic.Int64
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		node, _ := url.Parse(s.URLs[int(requests.Add(1))%len(s.URLs)])
		r.SetURL(node)
		r.Out.Host = r.In.Host
	}})
	s.t.Cleanup(func() { balancer.CloseClientConnections(); balancer.Close() })
	s.URL = balancer.URL
	return s
}

func TestApplicationSignsInThroughABalancer(t *testing.T) {
	t.Parallel()
	s := startCluster(t).behindBalancer()
	app := s.registerApplication("wiki")
	_, amy := s.addAmy()
	method := s.api("POST", "identity/mfa/method/totp", obj{"issuer": "Grove"}).Text("data", "method_id")
	key := s.api("POST", "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": amy})
	s.api("POST", "identity/mfa/login-enforcement/staff", obj{"mfa_method_ids": method, "auth_method_types": "userpass"})

	b := s.browse("")
	app.sendAway(b, "get")
	b.waitText("Sign in to continue to wiki.")
	b.audit("authorize-sign-in")
	b.follow(`.tabs a[href*="userpass"]`)
	b.enterAmysPassword()
	b.enterPasscode(totptest.Scan(t, key.Text("data", "url")).Code(time.Now()))
	app.redeem(app.awaitAnswer(b))
	for _, method := range []string{"get", "post"} { // the session survives either kind of navigation
		app.sendAway(b, method)
		app.redeem(app.awaitAnswer(b))
	}
	b.open("/ui/home")
	b.waitText("Your sign-in to wiki")
	b.follow("#sign-out")

	const callback = "/ui/sign-in/callback/sso"
	upstream := oidctest.New(t, "grove", "secret", s.URL+callback)
	s.enablePublicMethod("sso", "oidc", "")
	s.api("POST", "auth/sso/role/web", obj{"user_claim": "email", "oidc_scopes": "email", "allowed_redirect_uris": s.URL + callback})
	s.api("POST", "auth/sso/config", obj{
		"oidc_discovery_url": upstream.URL, "oidc_discovery_ca_pem": upstream.CA, "oidc_client_id": "grove",
		"oidc_client_secret": "secret", "default_role": "web", "oidc_response_mode": "form_post",
	})
	app.sendAway(b, "post")
	b.follow(`.tabs a[href*="with=sso"]`)
	b.click("main button")
	b.fill("#username", oidctest.Username)
	b.fill("#password", oidctest.Password)
	b.click("button[type=submit]")
	app.redeem(app.awaitAnswer(b))
}

func TestAuthorizeLeadsOnlyToAVerifiedRedirectURI(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	const program = "org.example.editor:/callback"
	app := s.registerApplication("wiki", program)
	login, _ := s.addAmy()
	stranger, amy := s.visit(), s.signIn(login)

	const foreign = `https://other.example/"><img src=x>`
	for _, address := range []string{
		app.address("redirect_uri", foreign), app.address("redirect_uri", foreign, "prompt", "none"),
		app.address("redirect_uri", foreign, "response_type", "token"), app.address("redirect_uri", "javascript:alert(1)"),
		app.address("redirect_uri", ""), app.address("client_id", "<img src=x>"),
		app.address() + "&redirect_uri=https://other.example/", app.address() + "&state=2",
		strings.Replace(app.address(), "default", "unknown", 1),
	} {
		direct := strings.Replace(strings.Replace(address, "/authorize?", "?", 1), "vault/identity/oidc/provider", "authorize", 1)
		for _, r := range []response{stranger.get(address), amy.get(address), amy.get(direct), amy.post(direct, url.Values{"decision": {"deny"}})} {
			r.want(400, "Nothing was sent").wantNo(`href="https:`, `href="javascript:`)
			if r.forwardsTo() != "" || strings.Contains(r.Body, "<img src=x") {
				t.Errorf("%s: got a forwarding or markup, want only text:\n%s", r.Path, r.Body)
			}
		}
	}
	amy.get(app.address()+"&%zz").want(400, "malformed")

	for _, tc := range []struct {
		u             *user
		address, want string
	}{
		{stranger, app.address("prompt", "none"), "login_required"},
		{amy, app.address("prompt", "none"), ""},
		{amy, app.address("response_type", "token"), "unsupported_response_type"},
		{amy, app.address("code_challenge", "", "code_challenge_method", ""), "invalid_request"},
		{s.signIn(s.Root), app.address("prompt", "none"), "access_denied"},
	} {
		answer := app.readAnswer(tc.u.get(tc.address).want(200).forwardsTo())
		if answer.Get("error") != tc.want || answer.Has("code") != (tc.want == "") {
			t.Errorf("%s: got %v, want the error %q", tc.address, answer, tc.want)
		}
	}
	if to := amy.get(app.address("redirect_uri", program)).want(200).forwardsTo(); !strings.HasPrefix(to, program+"?code=") {
		t.Errorf("got a forwarding to %q, want one to the installed program", to)
	}

	s.api("POST", "sys/namespaces/red", nil)
	s.api("POST", "auth/token/revoke", obj{"token": login})
	amy.get(app.address()).want(200, "Sign in to continue to wiki.")
	team := s.signIn(s.api("POST", "red/auth/token/create", obj{"policies": []string{"default"}}).Text("auth", "client_token"))
	team.get(app.address()).want(403, "Use another account")
}

func TestApplicationAsksForAFreshLogin(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	app := s.registerApplication("wiki")
	login, _ := s.addAmy()
	amy := s.signIn(login)
	var form response
	poll.Until(t, "the login is older than max_age", func() bool {
		form = amy.get(app.address("max_age", "1"))
		return form.forwardsTo() == ""
	})
	form.want(200, "asks you to sign in again", "userpass")
	if next, _ := url.Parse(form.Path); !strings.Contains(next.Query().Get("next"), "max_age=1") {
		t.Errorf("got the address %s, want a return to the same request", form.Path)
	}
}

func TestPersonWithoutAccessChoosesAnotherAccountOrReturns(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	app := s.registerApplication("wiki")
	s.addAmy()
	b := s.browse(s.Root)
	b.open(app.address())
	b.waitText("You are signed in as root")
	b.audit("authorize-denied")
	b.click("#return")
	if answer := app.awaitAnswer(b); answer.Get("error") != "access_denied" || answer.Has("code") {
		t.Errorf("got %v, want access_denied", answer)
	}
	b.open(app.address("redirect_uri", "https://other.example/"+hostileReason))
	b.audit("authorize-invalid")
	b.open(app.address())
	b.follow("#switch")
	b.follow(`.tabs a[href*="userpass"]`)
	b.enterAmysPassword()
	app.redeem(app.awaitAnswer(b))
}
