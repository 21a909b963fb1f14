package jwt

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
)

// authURL starts a browser login and returns the provider's URL.
func (w *testMount) authURL(more values) string {
	w.Helper()
	v := values{"redirect_uri": redirect}
	maps.Copy(v, more)
	u, _ := w.Write("oidc/auth_url", v)["auth_url"].(string)
	return u
}

// callback sends the request of a browser that returns from the provider. The login must succeed.
func (w *testMount) callback(v values) *engine.Login {
	w.Helper()
	rs, err := w.Do(engine.Read, "oidc/callback", v)
	if err != nil || rs.Login == nil {
		w.Fatalf("callback: got %+v, %v, want a login", rs, err)
	}
	return rs.Login
}

func TestBrowserLogin(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, values{"claim_mappings": map[string]string{"phone": "phone"}, "oidc_scopes": []string{"email"}, "max_age": time.Hour, "groups_claim": "groups",
		"bound_claims": map[string]any{"aud": "grove"}}) // userinfo must not replace aud
	w.issuer.info = claims{"sub": "u1", "phone": "123", "iss": "https://evil", "aud": "evil"}
	w.issuer.idToken = func(c claims) string {
		return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"auth_time": c["iat"], "at_hash": atHash("access")}))
	}
	at := w.authURL(nil)
	u := must(url.Parse(at))
	q := u.Query()
	for name, want := range map[string]string{
		"client_id": "grove", "redirect_uri": redirect, "response_type": "code", "scope": "openid email", "code_challenge_method": "S256", "max_age": "3600", "response_mode": "",
	} {
		if got := q.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if w.Keys("done/")+w.Keys("posted/") != 0 {
		t.Error("auth_url wrote to the storage")
	}
	code, state := w.issuer.login(at)
	w.Method = w.issuer.newNode() // any node can finish the login
	l := w.callback(values{"code": code, "state": state})
	if l.Alias != "bob@example.com" || l.Data != "web" || l.Metadata["role"] != "web" || l.Metadata["phone"] != "123" || len(l.Policies) != 1 {
		t.Errorf("got %+v", l)
	}
	if w.Keys("done/") != 1 {
		t.Error("the state is not marked")
	}
	for _, w.Method = range []enginetest.Engine{w.Method, w.issuer.newNode()} {
		for _, c := range []string{code, "another"} {
			w.Refused(fsm.Invalid, "Vault login failed. Expired or missing OAuth state.", engine.Read, "oidc/callback", values{"code": c, "state": state})
		}
	}
}

// Google spells its issuer in two ways, and each role may take the alias from another claim.
func TestSubjectHasOneAccount(t *testing.T) {
	w := newTestMount(t)
	accountOf := func(userClaim, issuer, subject string) string {
		r := &role{Identity: identity{User: userClaim}}
		c := claims{"iss": issuer, "sub": subject, "email": "bob@example.com", "name": "bob"}
		return must(r.loginResponse(t.Context(), w.Request(engine.Read, "oidc/callback", values{}), "web", c)).Login.Account
	}
	want := accountOf("email", "https://accounts.google.com", "1")
	if got := accountOf("name", "accounts.google.com", "1"); got != want || got == "" {
		t.Errorf("got the account %q, want %q", got, want)
	}
	if got := accountOf("email", "https://accounts.google.com", "2"); got == want {
		t.Errorf("another subject has the account %q too", got)
	}
}

// atHash returns the at_hash claim for an access token.
func atHash(s string) string { return leftHalfHash(jose.RS256, s) }

// A handler may run twice for one request, but must exchange the code only once.
func TestCallbackRunsAgain(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	code, state := w.issuer.login(w.authURL(nil))
	v := values{"code": code, "state": state}
	for range 2 { // the writes are not committed
		rs, err := w.method.callback(t.Context(), w.Request(engine.Read, "oidc/callback", v))
		if err != nil || rs.Login == nil {
			t.Fatalf("%+v %v", rs, err)
		}
	}
	if n := w.issuer.count("/token"); n != 1 {
		t.Errorf("the code was exchanged %d times, want once", n)
	}
	rs, err := w.method.callback(t.Context(), w.Request(engine.Read, "oidc/callback", values{"code": "another", "state": state}))
	if err != nil {
		t.Fatal(err)
	}
	_, err = rs.Then(t.Context(), nil)
	w.Fails(fsm.Invalid, "Expired or missing OAuth state", err)
	w.callback(v)
}

func TestRefusedCallbacks(t *testing.T) {
	w := newTestMount(t)
	w.Refused(fsm.Invalid, "Could not load configuration", engine.Read, "oidc/callback", values{"state": "x", "code": "x"})
	w.withOIDC(nil, nil)
	fresh := func() string { return stateOf(w.issuer.login(w.authURL(nil))) }
	good := fresh()
	other := good[:20] + string("AB"[strings.Count(good[20:21], "A")]) + good[21:]
	for name, c := range map[string]struct {
		v    values
		want string
	}{
		"no state":       {values{"code": "x"}, "Expired or missing OAuth state"},
		"no base64":      {values{"code": "x", "state": "!"}, "Expired or missing OAuth state"},
		"trailing bytes": {values{"code": "x", "state": good + "AAAA"}, "Expired or missing OAuth state"},
		"forged":         {values{"code": "x", "state": other}, "Expired or missing OAuth state"},
		"nothing":        {values{"state": fresh()}, "No code or id_token received."},
		"nothing saved":  {values{"state": fresh(), "code": "no_code"}, "No code or id_token received."},
		"an error":       {values{"state": fresh(), "error": "access_denied", "error_description": "no"}, "The provider answers: access_denied no"},
		"a bad code":     {values{"state": fresh(), "code": "x"}, `Error exchanging oidc code: "invalid_grant no such code".`},
	} {
		t.Log(name)
		w.Refused(fsm.Invalid, c.want, engine.Read, "oidc/callback", c.v)
	}
	code, state := w.issuer.login(w.authURL(nil))
	w.Now = w.Now.Add(attemptTTL)
	w.Refused(fsm.Invalid, "Expired or missing OAuth state", engine.Read, "oidc/callback", values{"code": code, "state": state})
	code, state = w.issuer.login(w.authURL(nil))
	w.Write("role/web", values{"token_bound_cidrs": []string{"10.0.0.0/8"}})
	if _, err := w.Do(engine.Read, "oidc/callback", values{"code": code, "state": state}); err != engine.ErrForbidden {
		t.Errorf("login from outside the bound CIDRs: %v", err)
	}
	w.Must(engine.Delete, "role/web", values{})
	w.Refused(fsm.Invalid, "Role could not be found", engine.Read, "oidc/callback", values{"code": code, "state": state})
	w.Write("config", values{"jwt_validation_pubkeys": []string{publicPEM(ecKey())}})
	w.Refused(fsm.Invalid, "OIDC login is not configured for this mount", engine.Read, "oidc/callback", values{"code": code, "state": state})
}

// The callback must repeat the client_nonce of auth_url. A wrong nonce does not consume the
// attempt.
func TestClientNonce(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	code, state := w.issuer.login(w.authURL(values{"client_nonce": "mine"}))
	for _, n := range []string{"", "yours"} {
		w.Refused(fsm.Invalid, "invalid client_nonce", engine.Read, "oidc/callback", values{"code": code, "state": state, "client_nonce": n})
	}
	if w.issuer.count("/token") != 0 {
		t.Error("the code was spent")
	}
	w.callback(values{"code": code, "state": state, "client_nonce": "mine"})
}

// A state is rejected on another mount, and with the code of another login.
func TestStatesDoNotMix(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	code, state := w.issuer.login(w.authURL(nil))
	v := values{"code": code, "state": state}
	rq := w.Request(engine.Read, "oidc/callback", v)
	rq.Mount.UUID = "mount-2"
	_, err := w.method.callback(t.Context(), rq)
	w.Fails(fsm.Invalid, "Expired or missing OAuth state", err)
	stolen, _ := w.issuer.login(w.authURL(nil))
	w.Refused(fsm.Invalid, "wrong verifier", engine.Read, "oidc/callback", values{"code": stolen, "state": state})
}

func TestBadIDTokens(t *testing.T) {
	otherRSA() // generate the key now, outside the request timeout
	for name, c := range map[string]struct {
		token func(c claims) string
		want  string
	}{
		"HS256 with the client secret":         {func(c claims) string { return sign(jose.HS256, []byte("s3cret-of-32-bytes-s3cret-of-32b"), "", c) }, "error parsing token"},
		"none":                                 {func(c claims) string { return rawToken(`{"alg":"none"}`, c, nil) }, "error parsing token"},
		"an algorithm that is not the default": {func(c claims) string { return sign(jose.PS256, rsaKey(), "k1", c) }, "signed with one of RS256"},
		"another key":                          {func(c claims) string { return sign(jose.RS256, otherRSA(), "k1", c) }, "failed to verify id token signature"},
		"another nonce":                        {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"nonce": "x"})) }, "another nonce"},
		"another audience":                     {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"aud": "x"})) }, "not for the client"},
		"another issuer":                       {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"iss": "https://x"})) }, "issued by"},
		"expired":                              {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"exp": 1_700_000_000})) }, "expired"},
		"another access token":                 {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"at_hash": atHash("x")})) }, "at_hash claim of the ID token does not match"},
		"unbound subject":                      {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"sub": "u2"})) }, "sub claim does not match bound subject"},
		"no user":                              {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"email": nil})) }, `claim "email" not found`},
		"unbound claim":                        {func(c claims) string { return sign(jose.RS256, rsaKey(), "k1", c.with(claims{"groups": "x"})) }, "error validating claims"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t).withOIDC(nil, values{"bound_subject": "u1", "bound_claims": map[string]any{"groups": "ops"}})
			w.issuer.idToken = c.token
			code, state := w.issuer.login(w.authURL(nil))
			w.Refused(fsm.Invalid, c.want, engine.Read, "oidc/callback", values{"code": code, "state": state})
			w.Method = w.issuer.newNode() // a node with empty caches
			w.Refused(fsm.Invalid, "Expired or missing OAuth state", engine.Read, "oidc/callback", values{"code": code, "state": state})
		})
	}
}

// Userinfo about another subject is ignored, and so is a failure of the endpoint.
func TestUserInfoOfOtherSubjectIsIgnored(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, values{"claim_mappings": map[string]string{"phone": "phone"}})
	for _, info := range []claims{{"sub": "u2", "phone": "1"}, {"SUB": "u1", "phone": "1"}, nil} {
		w.issuer.info = info
		code, state := w.issuer.login(w.authURL(nil))
		l := w.callback(values{"code": code, "state": state})
		if l.Metadata["phone"] != "" {
			t.Errorf("%v: %+v", info, l)
		}
	}
}

func TestAuthURL(t *testing.T) {
	w := newTestMount(t)
	w.Refused(fsm.Invalid, "could not load configuration", engine.Write, "oidc/auth_url", values{})
	w.withJWKS(nil)
	w.Refused(fsm.Invalid, "OIDC login is not configured for this mount", engine.Write, "oidc/auth_url", values{})
	w.withOIDC(values{"default_role": ""}, nil).withRole(nil)
	w.Refused(fsm.Invalid, "missing role", engine.Write, "oidc/auth_url", values{"redirect_uri": redirect})
	w.Refused(fsm.Invalid, `role "x" could not be found`, engine.Write, "oidc/auth_url", values{"role": "X", "redirect_uri": redirect})
	w.Refused(fsm.Invalid, "missing redirect_uri", engine.Write, "oidc/auth_url", values{"role": "web"})
	for _, v := range []values{{"role": "web", "redirect_uri": "https://evil"}, {"role": "r"}, {"role": "web", "redirect_uri": "http://localhost:1/other"}} {
		if u := w.authURL(v); u != "" {
			t.Errorf("%v: %s, want none", v, u)
		}
	}
	for _, v := range []string{redirect, "http://localhost:1234/oidc/callback"} {
		if u := w.authURL(values{"role": "WEB", "redirect_uri": v}); must(url.Parse(u)).Query().Get("redirect_uri") != v {
			t.Errorf("%s: %q", v, u)
		}
	}
	at := w.authURL(values{"role": "web", "redirect_uri": redirect + "?namespace=ns1"})
	code, state := w.issuer.login(at)
	if !strings.HasSuffix(state, ",ns=ns1") || must(url.Parse(at)).Query().Get("redirect_uri") != redirect {
		t.Errorf("a namespace: %s", at)
	}
	w.callback(values{"code": code, "state": state})
}

func TestValidRedirect(t *testing.T) {
	t.Parallel()
	allowed := []string{"https://App.example/cb", "http://localhost:8250/oidc/callback", "http://127.0.0.1/cb", "http://[::1]/cb", ":bad"}
	for in, want := range map[string]bool{
		"https://app.example/cb": true, "https://app.example:443/cb": false, "https://app.example/cb/": false, "https://app.example.evil/cb": false,
		"http://localhost/oidc/callback": true, "http://localhost:9/oidc/callback": true, "https://localhost:9/oidc/callback": false, "http://localhost/oidc/callback?x": false,
		"http://127.0.0.1:5/cb": true, "http://[::1]:5/cb": true, "http://127.0.0.2:5/cb": false, "http://user@localhost:9/oidc/callback": false, ":bad": false, "": false,
	} {
		if got := validRedirect(in, allowed); got != want {
			t.Errorf("%q: %v, want %v", in, got, want)
		}
	}
}

// With form_post, the callback responds with a page that passes the posted code on.
func TestFormPost(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	rs, err := w.Do(engine.Write, "oidc/callback", values{"state": "x"})
	if err != nil || rs.Status != http.StatusMethodNotAllowed {
		t.Errorf("without form_post: %+v %v", rs, err)
	}
	w.withOIDC(values{"oidc_response_mode": "form_post"}, nil)
	at := w.authURL(nil)
	if got := must(url.Parse(at)).Query().Get("response_mode"); got != "form_post" {
		t.Errorf("response_mode is %q", got)
	}
	code, state := w.issuer.login(at)
	rs, err = w.Do(engine.Write, "oidc/callback", values{"state": state, "code": code})
	if err != nil || rs.Status != 200 || !strings.HasPrefix(rs.Raw.ContentType, "text/html") || !bytes.Contains(rs.Raw.Body, []byte(code)) || !bytes.Contains(rs.Raw.Body, []byte("postMessage")) {
		t.Fatalf("%+v %v", rs, err)
	}
	if csp := rs.Raw.Headers["Content-Security-Policy"]; !strings.Contains(csp, "default-src 'none'") || !strings.Contains(csp, "script-src 'nonce-") {
		t.Errorf("policy %q", csp)
	}
	w.callback(values{"state": state, "code": code})
	for name, v := range map[string]values{"used": {"state": state, "code": code}, "nothing": {"state": stateOf(w.issuer.login(w.authURL(nil)))}, "forged": {"state": "<script>", "code": "x"}} {
		rs, err := w.Do(engine.Write, "oidc/callback", v)
		if err != nil || rs.Status != 400 || !bytes.Contains(rs.Raw.Body, []byte("Login failed")) || bytes.Contains(rs.Raw.Body, []byte("<script")) {
			t.Errorf("%s: %+v %v", name, rs, err)
		}
	}
}

func stateOf(_, state string) string { return state }

func TestPostedIDToken(t *testing.T) {
	w := newTestMount(t).withOIDC(values{"oidc_response_mode": "form_post", "oidc_response_types": []string{"id_token"}}, nil)
	at := w.authURL(values{"client_nonce": "mine"})
	q := must(url.Parse(at)).Query()
	if q.Get("response_type") != "id_token" || q.Get("response_mode") != "form_post" || q.Get("code_challenge") != "" {
		t.Errorf("auth_url %s", at)
	}
	state := q.Get("state")
	good := sign(jose.RS256, rsaKey(), "k1", w.issuer.claims(q.Get("nonce")))
	bad := sign(jose.RS256, rsaKey(), "k1", w.issuer.claims("another"))
	rs, err := w.Do(engine.Write, "oidc/callback", values{"state": state, "id_token": bad})
	if err != nil || rs.Status != 400 || w.Keys("posted/") != 0 {
		t.Fatalf("invalid ID token: %+v %v, %d are kept", rs, err, w.Keys("posted/"))
	}
	rs, err = w.Do(engine.Write, "oidc/callback", values{"state": state, "id_token": good})
	if err != nil || rs.Status != 200 || !bytes.Contains(rs.Raw.Body, []byte("no_code")) || w.Keys("posted/") != 1 {
		t.Fatalf("%+v %v, %d are kept", rs, err, w.Keys("posted/"))
	}
	w.NotStored(good)
	w.Refused(fsm.Invalid, "invalid client_nonce", engine.Read, "oidc/callback", values{"state": state, "code": "no_code"})
	l := w.callback(values{"state": state, "code": "no_code", "client_nonce": "mine"})
	if l.Alias != "bob@example.com" || w.Keys("posted/") != 0 || w.Keys("done/") != 1 {
		t.Errorf("%+v", l)
	}
	w.Refused(fsm.Invalid, "Expired or missing OAuth state", engine.Read, "oidc/callback", values{"state": state, "client_nonce": "mine"})
	w.Refused(fsm.Invalid, "oidc_response_types is id_token", engine.Read, "oidc/callback", values{"state": must(url.Parse(w.authURL(nil))).Query().Get("state"), "code": "a-code"})
}

// Later logins delete the marks of expired attempts.
func TestMarksAreTidied(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	login := func() {
		t.Helper()
		code, state := w.issuer.login(w.authURL(nil))
		w.callback(values{"code": code, "state": state})
	}
	for range 3 * tidyBatch {
		login()
	}
	if n := w.Keys("done/"); n != 3*tidyBatch {
		t.Fatalf("%d marks, want %d", n, 3*tidyBatch)
	}
	w.Now = w.Now.Add(attemptTTL + time.Second)
	w.issuer.advance(attemptTTL + time.Second)
	for range 4 {
		login()
	}
	if n := w.Keys("done/"); n != 4 {
		t.Errorf("%d marks, want the 4 that have not expired", n)
	}
}

// A provider takes a code only once, and a burst evicts the cached exchange before the handler runs again.
func TestRequestRedeemsItsCodeOnce(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	code, state := w.issuer.login(w.authURL(nil))
	memo := new(engine.Memo)
	for range 2 {
		w.method.exchanges = newMethod(time.Now).exchanges
		rq := w.Request(engine.Read, "oidc/callback", values{"code": code, "state": state})
		rq.Memo = memo
		if rs, err := w.method.callback(t.Context(), rq); err != nil || rs.Login == nil {
			t.Fatalf("got %v, %v, want a login", rs, err)
		}
	}
}

// Logins time out if the provider does not respond. Later logins get the cached failure.
func TestUnresponsiveProvider(t *testing.T) {
	w := newTestMount(t)
	w.withOIDC(nil, nil)
	_, state := w.issuer.login(w.authURL(nil))
	w.issuer.setOverride(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	w.issuer.advance(maxStaleAge)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	done := make(chan error, 1)
	asking, waiting := w.Request(engine.Read, "oidc/callback", values{"state": state, "code": "x"}), w.Request(engine.Read, "oidc/callback", values{"state": state, "code": "x"})
	first, endFirst := context.WithCancel(t.Context())
	go func() { // this request starts the fetch
		_, err := w.method.callback(first, asking)
		done <- err
	}()
	for w.issuer.count("/.well-known/openid-configuration") < 2 {
		time.Sleep(time.Millisecond) // wait for the fetch to start
	}
	_, err := w.method.callback(ctx, waiting)
	w.Fails(fsm.Unavailable, "the OpenID provider is unavailable: the server did not answer in time", err)
	endFirst()
	select {
	case err := <-done:
		w.Fails(fsm.Unavailable, "the OpenID provider is unavailable", err)
	case <-time.After(time.Minute):
		t.Fatal("a login hangs at a provider that is silent")
	}
	_, err = w.method.callback(t.Context(), w.Request(engine.Read, "oidc/callback", values{"state": state, "code": "x"}))
	w.Fails(fsm.Unavailable, "the OpenID provider is unavailable", err)
}
