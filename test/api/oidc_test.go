package api

import (
	"context"
	"encoding/json"
	"net/url"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/tokengrove/grove/test/oidctest"
)

// newBrowser starts a headless Chromium that runs until the test ends, at most for a few minutes.
func newBrowser(t *testing.T) context.Context {
	t.Helper()
	bin := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			bin = path
			break
		}
	}
	if bin == "" {
		t.Skip("NO CHROMIUM: OIDC LOGIN IN A BROWSER IS NOT TESTED (install the package chromium)")
	}
	// This context outlives t.Context, so that the browser can shut down cleanly.
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	t.Cleanup(cancel)
	quiet := func(string, ...any) {}
	ctx, end := chromedp.NewContext(ctx, chromedp.WithLogf(quiet), chromedp.WithErrorf(quiet), chromedp.WithAllocatorOptions(
		chromedp.ExecPath(bin), chromedp.NoSandbox, chromedp.IgnoreCertErrors, chromedp.Flag("disable-dev-shm-usage", true)))
	t.Cleanup(end)
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		t.Fatalf("starting %s: %v", bin, err)
	}
	return ctx
}

// logIn submits the provider's login form, waits for a URL that starts with end, and returns the
// text of that page.
func logIn(t *testing.T, browser context.Context, at, end string) string {
	t.Helper()
	const name, password = chromedp.CSS("#username"), chromedp.CSS("#password")
	err := chromedp.Do(browser, chromedp.Navigate(at))
	// Chromium drops its connections when the machine gets a network interface, as when another test starts a container.
	for err != nil && strings.Contains(err.Error(), "ERR_NETWORK_CHANGED") {
		err = chromedp.Do(browser, chromedp.Navigate(at))
	}
	if err == nil {
		err = chromedp.Do(browser, chromedp.WaitVisible(name), chromedp.SendKeys(name, oidctest.Username), chromedp.SendKeys(password, oidctest.Password), chromedp.Submit(password))
	}
	if err != nil {
		t.Fatalf("logging in at the provider, at %.300s: %v", at, err)
	}
	for {
		var shown string
		where, err := chromedp.Run(browser, chromedp.Evaluate[string](`location.href`))
		if err == nil && strings.HasPrefix(where, end) {
			shown, err = chromedp.Run(browser, chromedp.Evaluate[string](`document.readyState === "complete" ? document.body.innerText : ""`))
		}
		switch { // errors are expected during a navigation
		case err == nil && shown != "":
			return shown
		case browser.Err() != nil:
			t.Fatalf("the browser is at %.300s, not at %s", where, end)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// TestRefusedCallbackSpendsState checks that a failed callback invalidates its state on all nodes.
func TestRefusedCallbackSpendsState(t *testing.T) {
	u := root(t)
	loopbackOnly(t)
	at := u.mount("oidc")
	callback := "http://localhost:8250/oidc/callback"
	p := oidctest.New(t, at, "the-client-secret", callback)
	u.post("auth/"+at+"/role/web", obj{"user_claim": "email", "allowed_redirect_uris": callback}).want(204)
	u.post("auth/"+at+"/config", obj{
		"oidc_discovery_url": p.URL, "oidc_discovery_ca_pem": p.CA, "oidc_client_id": at, "oidc_client_secret": "the-client-secret", "default_role": "web",
	}).want(204)
	begin, err := url.Parse(u.as("").post("auth/"+at+"/oidc/auth_url", obj{"redirect_uri": callback}).want(200).str("data.auth_url"))
	if err != nil {
		t.Fatal(err)
	}
	back := "auth/" + at + "/oidc/callback?state=" + begin.Query().Get("state")
	u.as("").get(back+"&error=access_denied").refused(400, "access_denied")
	for range nodes {
		u.as("").get(back+"&code=x").refused(400, "Expired or missing OAuth state")
	}
}

// TestOIDCLoginInBrowser logs in at a real provider with a real browser, in both response modes.
// The steps of a login go to different nodes, and its callback cannot be replayed.
func TestOIDCLoginInBrowser(t *testing.T) {
	u := root(t)
	loopbackOnly(t)
	browser := newBrowser(t)
	at := u.mount("oidc")
	callback := nodes[len(nodes)-1] + "/v1/auth/" + at + "/oidc/callback"
	p := oidctest.New(t, at, "the-client-secret", callback)
	u.post("auth/"+at+"/role/web", obj{
		"user_claim": "email", "allowed_redirect_uris": callback, "oidc_scopes": "email,profile", "token_policies": "default", "token_ttl": "10m",
		"bound_claims": obj{"name": "Test User2"}, "claim_mappings": obj{"preferred_username": "name"},
	}).want(204)
	var token string
	for _, mode := range []string{"query", "form_post"} {
		u.post("auth/"+at+"/config", obj{
			"oidc_discovery_url": p.URL, "oidc_discovery_ca_pem": p.CA, "oidc_client_id": at, "oidc_client_secret": "the-client-secret", "default_role": "web", "oidc_response_mode": mode,
		}).want(204)
		begin := u.as("").post("auth/"+at+"/oidc/auth_url", obj{"redirect_uri": callback}).want(200).str("data.auth_url")
		token = u.tokenShown(logIn(t, browser, begin, callback+"?"))
		for range nodes {
			u.as(token).get("auth/token/lookup-self").want(200).is("data.display_name", at+"-test-user2@zitadel.ch").is("data.path", "auth/"+at+"/oidc/callback")
			u.as(token).post("auth/token/renew-self", nil).want(200)
		}
		end, err := chromedp.Run(browser, chromedp.Evaluate[string](`location.search`))
		if err != nil {
			t.Fatal(err)
		}
		for range nodes {
			u.as("").get("auth/"+at+"/oidc/callback"+end).refused(400, "Expired or missing OAuth state")
		}
	}
	page := u.as("").post("auth/"+at+"/oidc/callback", obj{"state": "<script>", "code": "x"}).want(400)
	if h := page.header; h.Get("Content-Type") != "text/html; charset=utf-8" || !strings.Contains(h.Get("Content-Security-Policy"), "default-src 'none'") || strings.Contains(string(page.raw), "<script") {
		t.Errorf("a browser that posts nonsense gets %v\n%s", h, page.raw)
	}
	if r := u.get("auth/" + at + "/config").want(200); strings.Contains(string(r.raw), "the-client-secret") {
		t.Error("the client secret is shown")
	}
	u.as("").post("auth/"+at+"/oidc/auth_url", obj{"redirect_uri": "https://elsewhere.example/"}).want(200).is("data.auth_url", "")
	u.remove("sys/auth/" + at).want(204)
	u.as(token).get("auth/token/lookup-self").want(403)
}

// tokenShown extracts the token from the response that the browser displays.
func (u user) tokenShown(text string) string {
	u.Helper()
	var answer struct {
		Auth struct {
			Token    string            `json:"client_token"`
			Metadata map[string]string `json:"metadata"`
		} `json:"auth"`
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil || answer.Auth.Token == "" {
		u.Fatalf("the callback shows %.500s (%v)", text, err)
	}
	if m := answer.Auth.Metadata; m["role"] != "web" || m["name"] != "test-user2" {
		u.Errorf("metadata %v", m)
	}
	return answer.Auth.Token
}
