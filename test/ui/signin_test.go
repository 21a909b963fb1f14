package ui

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/oidctest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

func (s *server) enablePublicMethod(mount, kind, description string) {
	s.t.Helper()
	s.api("POST", "sys/auth/"+mount, obj{"type": kind, "description": description, "config": obj{"listing_visibility": "unauth"}})
}

func (s *server) issueToken(options obj) string {
	s.t.Helper()
	return s.api("POST", "auth/token/create", options).Text("auth", "client_token")
}

func TestSignInWithToken(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("PUT", "sys/grove/locks/audit", obj{"filter": `meta.team == "a"`, "reason": "under review"})
	u := s.visit()
	for token, reason := range map[string]string{
		s.issueToken(obj{"bound_certificate": testservices.NewAuthority(t, "client", time.Now()).PEM()}): "your browser has not presented",

		"no-such-token":                             "not valid",
		s.issueToken(obj{"num_uses": 1}):            "limited number of uses",
		s.issueToken(obj{"num_uses": 50}):           "limited number of uses",
		s.issueToken(obj{"meta": obj{"team": "a"}}): `locked by "audit": under review`,
		s.issueToken(obj{"policies": []string{"none"}, "no_default_policy": true}): "read on auth/token/lookup-self",
	} {
		u.post("/ui/sign-in", url.Values{"token": {token}}).want(403, reason).wantNo(token)
	}
	for next, want := range map[string]string{"/ui/?a=b": "/ui/?a=b", "/v1/sys/health": "/ui/"} {
		r := s.visit().post("/ui/sign-in?next="+url.QueryEscape(next), url.Values{"token": {" " + s.Root}}).want(200).wantNo(s.Root)
		if r.Path != want {
			t.Errorf("next=%s leads to %s, want %s", next, r.Path, want)
		}
	}
	s.signIn(s.issueToken(obj{"type": "batch", "policies": []string{"default"}}))

	u = s.signIn(s.Root)
	u.post("/ui/sign-out", nil).want(200, "was not revoked")
	u.get("/ui/").want(200, "Sign in to").wantNo("signed out")
	s.api("GET", "auth/token/lookup-self", nil)
}

func TestSignInWithPassword(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.enablePublicMethod("staff/eu", "userpass", "")
	s.api("POST", "sys/auth/unlisted", obj{"type": "userpass"})
	s.api("POST", "auth/staff/eu/users/amy", obj{"password": "right-secret"})
	const form = "/ui/sign-in?with=staff/eu"
	amy := url.Values{"username": {"amy"}, "password": {"right-secret"}}

	u := s.visit()
	u.get("/").want(200, "staff/eu", "Password").wantNo("unlisted")
	u.post("/ui/sign-in?with=unlisted", amy).want(404, "not listed publicly")
	u.post(form, url.Values{"username": {"amy"}}).want(400, "Password is required")
	u.post(form, url.Values{"username": {"../users/amy"}, "password": {"x"}}).want(400, "not a valid name")
	u.post(form, url.Values{"username": {"amy"}, "password": {"wrong-secret"}}).want(400, "invalid username or password", `value="amy"`).wantNo("wrong-secret")
	u.post(form, amy).want(200, "staff/eu:amy")
	u.post("/ui/sign-out", nil).want(200, "is revoked")
	if tokens := s.api("GET", "sys/grove/tokens", nil).Raw; strings.Contains(tokens, "eu-amy") {
		t.Errorf("the token outlives its session: %s", tokens)
	}
}

func TestSignInWithLDAP(t *testing.T) {
	t.Parallel()
	directory, s := testservices.NewSlapd(t), startServer(t)
	s.enablePublicMethod("ldap", "ldap", "")
	s.api("POST", "auth/ldap/config", obj{
		"url": directory.URL, "binddn": directory.Reader, "bindpass": directory.Password,
		"userdn": "ou=people,dc=example,dc=org", "userattr": "uid", "groupdn": "ou=groups,dc=example,dc=org",
	})
	s.api("POST", "auth/ldap/groups/devs", obj{"policies": "developer"})
	u := s.visit()
	u.post("/ui/sign-in?with=ldap", url.Values{"username": {"amy"}, "password": {"guess"}}).want(400, "failed to bind")
	u.post("/ui/sign-in?with=ldap", url.Values{"username": {"amy"}, "password": {"amy-pw"}}).want(200, "ldap:amy", "developer")
}

func TestSignInWithAppRole(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.enablePublicMethod("approle", "approle", "")
	s.api("POST", "auth/approle/role/ci", obj{"role_id": "ci-role", "token_policies": "builder"})
	secret := s.api("POST", "auth/approle/role/ci/secret-id", nil).Text("data", "secret_id")
	s.visit().post("/ui/sign-in?with=approle", url.Values{"role_id": {"ci-role"}, "secret_id": {secret}}).want(200, "builder")
}

func TestSignInWithJWT(t *testing.T) {
	t.Parallel()
	issuer, s := testservices.NewKubernetes(t), startServer(t)
	s.enablePublicMethod("jwt", "jwt", "")
	s.api("POST", "auth/jwt/config", obj{"jwt_validation_pubkeys": issuer.PublicKey(), "jwt_supported_algs": "ES256", "default_role": "ci"})
	s.api("POST", "auth/jwt/role/ci", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove"})
	jwtFor := func(audience string) string {
		return issuer.Sign(obj{"sub": "amy", "aud": audience, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()})
	}
	u, foreign := s.visit(), jwtFor("other")
	u.post("/ui/sign-in?with=jwt", url.Values{"jwt": {foreign}}).want(400, "audience").wantNo(foreign)
	u.post("/ui/sign-in?with=jwt", url.Values{"jwt": {jwtFor("grove")}}).want(200, "jwt:amy")
}

func TestSignInWithGitHub(t *testing.T) {
	t.Parallel()
	github, s := testservices.NewGitHub(t, false, "acme"), startServer(t)
	github.Put("token-of-amy", testservices.User{Login: "amy", Orgs: []string{"acme"}})
	s.enablePublicMethod("github", "github", "")
	s.api("POST", "auth/github/config", obj{"organization": "acme", "base_url": github.URL})
	u := s.visit()
	u.post("/ui/sign-in?with=github", url.Values{"token": {"wrong-secret"}}).wantNo("wrong-secret", "Sign out")
	u.post("/ui/sign-in?with=github", url.Values{"token": {"token-of-amy"}}).want(200, "github:amy")
}

// startWithTLS runs a node with a second listener, whose certificate comes from ca.
func startWithTLS(t *testing.T, ca *testservices.Authority) (s *server, secureURL string) {
	cert, key := testservices.Files(t, ca.Issue("grove", func(c *x509.Certificate) {
		c.IPAddresses, c.ExtKeyUsage = []net.IP{net.IPv4(127, 0, 0, 1)}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}))
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	s = startUninitialized(t, "a", fmt.Sprintf(`
		listener "tcp" {
			address       = "127.0.0.1:%d"
			tls_cert_file = %q
			tls_key_file  = %q
		}`, port, cert, key))
	s.URL = "http://" + s.URLs[0]
	s.Root = s.api("PUT", "sys/init", obj{}).Text("root_token")
	return s.waitForFeatures(), fmt.Sprint("https://127.0.0.1:", port)
}

func TestSignInWithCertificate(t *testing.T) {
	t.Parallel()
	ca := testservices.NewAuthority(t, "test", time.Now())
	s, secureURL := startWithTLS(t, ca)
	s.enablePublicMethod("cert", "cert", "")
	s.api("POST", "auth/cert/certs/staff", obj{"certificate": ca.PEM(), "token_policies": "developer"})
	signInWith := func(certificates ...tls.Certificate) response {
		u, config := s.visit(), &tls.Config{RootCAs: x509.NewCertPool(), Certificates: certificates}
		config.RootCAs.AddCert(ca.Cert)
		u.url, u.client.Transport = secureURL, &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
		u.get("/ui/sign-in")
		return u.post("/ui/sign-in?with=cert", nil)
	}
	signInWith().want(400)
	signInWith(*ca.Issue("amy")).want(200, "developer")
}

// The provider uses HTTPS and Grove does not, so the browser treats them as different sites.
func TestSignInWithOIDC(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	const callback = "/ui/sign-in/callback/sso"
	provider := oidctest.New(t, "grove", "secret", s.URL+callback)
	s.enablePublicMethod("sso", "oidc", hostileText)
	s.api("POST", "auth/sso/role/web", obj{"user_claim": "email", "oidc_scopes": "email", "allowed_redirect_uris": s.URL + callback})
	s.api("POST", "auth/sso/role/cli", obj{"user_claim": "email", "allowed_redirect_uris": s.URL + "/other"})

	b := s.browse("")
	b.open("/")
	b.audit("sign-in-oidc")
	for _, mode := range []string{"query", "form_post"} {
		s.api("POST", "auth/sso/config", obj{
			"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA, "oidc_client_id": "grove",
			"oidc_client_secret": "secret", "default_role": "web", "oidc_response_mode": mode,
		})
		b.click("main button")
		b.fill("#username", oidctest.Username)
		b.fill("#password", oidctest.Password)
		b.click("button[type=submit]")
		b.waitText("sso:" + oidctest.Username)
		if mode == "query" {
			b.audit("cluster-without-permissions")
			b.follow("#sign-out")
		}
	}

	u := s.visit()
	u.post("/ui/sign-in?with=sso", url.Values{"role": {"cli"}}).want(400, s.URL+callback, "allowed_redirect_uris")
	u.post("/ui/sign-in?with=sso", nil).want(200, "Continue to")
	foreign, _ := url.Parse(s.api("POST", "auth/sso/oidc/auth_url", obj{"redirect_uri": s.URL + callback}).Text("data", "auth_url"))
	u.get(callback+"?code=x&"+foreign.RawQuery).want(400, "another browser")
	u.post(callback, url.Values{"state": foreign.Query()["state"], "id_token": {"x"}}).want(400, "not accepted")

	b = s.browse("")
	b.open("/ui/sign-in?next=" + url.QueryEscape("/ui/authorize/default?state="+strings.Repeat("s", 3000)))
	b.click("main button")
	b.fill("#username", oidctest.Username)
	b.fill("#password", oidctest.Password)
	b.click("button[type=submit]")
	b.waitText("Open it again")

	b = s.browse("")
	devTools(b, page.AddScriptToEvaluateOnNewDocument, obj{"source": cancelForwarding})
	b.open("/")
	b.click("main button")
	b.waitFor(`window.forwardingCancelled`)
	b.audit("sign-in-forwarding")
	b.click("main .button")
	b.waitFor(`document.getElementById("username")`)
}

func TestSignInWithOIDCOfANamespace(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/namespaces/red", obj{})
	s.api("POST", "red/sys/auth/sso", obj{"type": "oidc", "config": obj{"listing_visibility": "unauth"}})
	const own, vault = "/ui/sign-in/callback/sso", "/ui/vault/auth/sso/oidc/callback"
	b := s.browse("")
	for _, c := range [][2]string{{own, "query"}, {own, "form_post"}, {vault, "query"}} {
		provider := oidctest.New(t, "grove", "secret", s.URL+c[0])
		s.api("POST", "sys/grove/namespace-allowances/red", obj{"addresses": strings.TrimPrefix(provider.URL, "https://")})
		s.api("POST", "red/auth/sso/role/web", obj{"user_claim": "email", "oidc_scopes": "email", "allowed_redirect_uris": s.URL + c[0]})
		s.api("POST", "red/auth/sso/config", obj{
			"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA, "oidc_client_id": "grove",
			"oidc_client_secret": "secret", "default_role": "web", "oidc_response_mode": c[1],
		})
		b.open("/ui/sign-in?namespace=red&with=sso")
		b.click("main button")
		b.fill("#username", oidctest.Username)
		b.fill("#password", oidctest.Password)
		b.click("button[type=submit]")
		b.waitText("sso:" + oidctest.Username)
		b.follow("#sign-out")
	}
}

func TestSignInWithTheRedirectURIOfVault(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	const callback = "/auth/staff/sso/oidc/callback"
	s.enablePublicMethod("staff/sso", "oidc", "")
	s.api("POST", "auth/staff/sso/role/web", obj{"user_claim": "email", "oidc_scopes": "email", "allowed_redirect_uris": s.URL + "/ui/vault" + callback})
	b := s.browse("")
	b.open("/")
	for mode, prefix := range map[string]string{"query": "/ui/vault", "form_post": "/v1"} {
		provider := oidctest.New(t, "grove", "secret", s.URL+prefix+callback)
		s.api("POST", "auth/staff/sso/config", obj{
			"oidc_discovery_url": provider.URL, "oidc_discovery_ca_pem": provider.CA, "oidc_client_id": "grove",
			"oidc_client_secret": "secret", "default_role": "web", "oidc_response_mode": mode,
		})
		b.click("main button")
		b.fill("#username", oidctest.Username)
		b.fill("#password", oidctest.Password)
		b.click("button[type=submit]")
		b.waitText("sso:" + oidctest.Username)
		b.follow("#sign-out")
	}
}

// cancelForwarding keeps the browser on a page that opens another site by itself.
const cancelForwarding = `navigation.addEventListener("navigate", (event) => {
	if (new URL(event.destination.url).origin === location.origin) return;
	event.preventDefault();
	window.forwardingCancelled = true;
}, {once: true})`

func TestEndedTokenLeadsToSignIn(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	token := s.issueToken(obj{"meta": obj{"team": "a"}, "ttl": "1h"})
	u := s.signIn(token)
	s.api("PUT", "sys/grove/locks/audit", obj{"filter": `meta.team == "a"`, "reason": "under review"})
	u.get("/ui/missing").want(200, "Sign in to", `locked by "audit": under review`, "next=%2fui%2fmissing")
	s.api("DELETE", "sys/grove/locks/audit", nil)
	s.api("POST", "auth/token/revoke", obj{"token": token})
	u.get("/ui/").want(200, "Sign in to", "was revoked")

	ttl := 0
	poll.Until(t, "a short-lived token lasts through its sign-in", func() bool {
		ttl++
		return strings.Contains(u.post("/ui/sign-in", url.Values{"token": {s.issueToken(obj{"ttl": ttl})}}).Body, "Sign out")
	})
	poll.Until(t, "the session has expired", func() bool { return strings.Contains(u.get("/ui/").Body, "Your token has expired") })
}

func TestForgedFormsAreRefused(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.visit().send("POST", "/ui/sign-in", "token="+s.Root+"&csrf="+s.visit().formToken).want(403, "another session")
	s.visit().post("/ui/sign-in", url.Values{"token": {strings.Repeat("x", 65<<10)}}).want(400, "larger than 64 KiB")
	u, other := s.signIn(s.Root), s.signIn(s.issueToken(nil))
	u.send("POST", "/ui/sign-out", "").want(403, "Nothing was changed")
	u.send("POST", "/ui/sign-out", "csrf="+other.formToken).want(403, "another session")
	u.get("/ui/sign-out").want(404)
	u.header.Set("Sec-Fetch-Site", "same-site")
	u.post("/ui/sign-out", nil).want(403, "another site")

	home, _ := url.Parse(s.URL + "/ui/")
	for _, cookie := range u.client.Jar.Cookies(home) {
		if cookie.Name == "grove_session" {
			u.header.Set("Cookie", cookie.String())
		}
	}
	u.get("/v1/auth/token/lookup-self").want(403)
	u.get("/ui/").want(200, "Sign out")
}
