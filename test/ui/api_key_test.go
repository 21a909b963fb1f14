package ui

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"
	cdppage "github.com/chromedp/cdproto/page"
)

// TestAPIKeyFromSetupToRevocation does everything in the browser, except for the customer's requests.
func TestAPIKeyFromSetupToRevocation(t *testing.T) {
	t.Parallel()
	skipNearNewMonth(t)
	s := runServer(t, 1, "--dev", "--dev-listen-address=127.0.0.1:0", "--log-level=trace").waitForFeatures()
	shop, traffic := startNginx(t, s), watchTraffic(t, s)
	auditFile := filepath.Join(t.TempDir(), "audit.log")

	admin := newBrowser(t, traffic.URL)
	admin.open("/ui/")
	admin.submit("", entries{"token": s.Root}, "main button.primary")
	admin.submit("/ui/audit-devices/new?type=file", entries{"options.file_path": auditFile}, "#save")
	admin.submit("/ui/policies/new", entries{"name": "shop", "policy": `path "app/shop/*" { capabilities = ["read", "create"] }`}, "#save")
	admin.submit("/ui/policies/new", entries{"name": "developer", "policy": `path "auth/token/create/acme" { capabilities = ["update"] }`}, "#save")
	admin.submit("/ui/token-roles/new", entries{
		"name": "acme", "allowed_policies": "shop", "key_prefix": "acme_live_", "token_budget_requests": "3", "token_budget_refill": "month",
	}, "#save")
	admin.submit("/ui/gateways/new", entries{"name": "shop", "preset": "nginx"}, "#save")
	admin.submit("/ui/login-methods/new?type=userpass", entries{"name": "staff", "config.listing_visibility": "unauth"}, "#save")
	admin.submit("/ui/login-methods/new?mount=staff&tab=users", entries{"name": "dana", "password": typedSecret, "token_policies": "developer"}, "#save")

	b := newBrowser(t, traffic.URL)
	b.submit("/ui/sign-in?with=staff", entries{"username": "dana", "password": typedSecret}, "main button.primary")
	b.waitText("My tokens")
	b.wantNavigation("Home", "Create a token", "My token")
	b.follow("#create")
	b.fill("#display_name", "orders")
	b.fill("#allow", "read:app/shop/orders/*")
	b.waitFor(`/3 requests per month[^]*app\/shop\/orders\/\*\s+read\n/.test(document.querySelector("#preview").innerText)`)
	b.audit("create-token")
	b.follow("#create")
	key := b.copySecret()
	if !strings.HasPrefix(key, "acme_live_") {
		t.Errorf("got the key %q, want the prefix acme_live_", key)
	}
	b.audit("new-token")
	b.reload()
	b.wantHomeWithout(key)

	shop.want("GET /orders/7", key, http.StatusOK)
	shop.want("GET /invoices", key, http.StatusForbidden)
	b.reloadUntil("1 allowed, 1 refused")
	b.waitText("2 of 3 requests left")
	b.audit("home")
	b.follow(".level-1 .name")
	b.waitText("Last address")
	b.waitGone("Your token needs")
	b.audit("own-key")

	b.open("/ui/home")
	b.follow(".rotate")
	b.submit("", entries{"overlap": "1h"}, "#confirm")
	rotated := b.copySecret()
	b.follow(`.brand`)
	b.goBack()
	if b.waitText("Last address"); strings.Contains(b.html(), rotated) {
		t.Error("the button Back shows the new key again")
	}
	b.open("/ui/home")
	b.wantHomeWithout(rotated)
	shop.want("GET /orders/7", key, http.StatusOK)
	shop.want("GET /orders/7", rotated, http.StatusOK)
	shop.want("GET /orders/7", rotated, http.StatusTooManyRequests)

	b.follow(".revoke")
	b.audit("revoke-own-key")
	b.follow("#confirm")
	b.waitText("Revoked 1 token")
	shop.want("GET /orders/7", key, http.StatusUnauthorized)
	shop.want("GET /orders/7", rotated, http.StatusUnauthorized)

	records, err := os.ReadFile(auditFile)
	if err != nil || !strings.Contains(string(records), "sys/grove/own/tokens/revoke") {
		t.Fatalf("the audit file lacks the revocation; error %v", err)
	}
	places := map[string]string{
		"the server's log": s.log.String(), "the audit file": string(records), "the log of nginx": shop.log(),
		"an address or a cacheable response": traffic.exposed(), "the browser's history": b.history() + admin.history(),
		"a page of the browser's history": b.revisitHistory(),
	}
	for place, text := range places {
		for _, token := range []string{key, rotated, b.sessionToken()} {
			if strings.Contains(text, token) {
				t.Errorf("%s has the token %s", place, token)
			}
		}
	}
	if n := traffic.count("POST /ui/keys/rotate"); n != 1 {
		t.Errorf("the browser has sent the form of the rotation %d times, want once", n)
	}
}

// submit opens a page unless path is empty, fills fields by their IDs, and presses a button.
func (b *browser) submit(path string, fields entries, button string) {
	b.t.Helper()
	if path != "" {
		b.open(path)
	}
	b.waitFor(`document.querySelector("main form")`)
	evaluate[bool](b, `document.querySelectorAll("details").forEach((e) => (e.open = true)); true`)
	for id, text := range fields {
		b.fill(fmt.Sprintf("[id=%q]", id), text)
	}
	b.follow(button)
	if problem := evaluate[string](b, `document.querySelector(".notice.danger, .field-error")?.innerText ?? ""`); problem != "" {
		b.t.Fatalf("%s: %s", path, problem)
	}
}

func (b *browser) wantNavigation(want ...string) {
	b.t.Helper()
	got := evaluate[[]string](b, `[...document.querySelectorAll("#menu nav a")].map((a) => a.textContent.trim())`)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		b.t.Errorf("got the navigation %q, want %q", got, want)
	}
}

// copySecret presses the first button that copies, and returns the text that the page shows.
func (b *browser) copySecret() string {
	b.t.Helper()
	b.waitText("Copy the secret now")
	evaluate[bool](b, `navigator.clipboard.writeText = async (text) => { window.copied = text }; true`)
	b.click(".new-secret button")
	b.waitFor(`window.copied === document.querySelector(".new-secret code").innerText`)
	return evaluate[string](b, `window.copied`)
}

// navigate runs a script that leaves the page, and waits for the next one.
func (b *browser) navigate(js string) {
	b.t.Helper()
	visit := evaluate[string](b, `window.visit = crypto.randomUUID()`)
	evaluate[bool](b, `setTimeout(() => `+js+`); true`)
	b.waitFor(`window.visit !== ` + jsLiteral(visit))
}

func (b *browser) reload() { b.t.Helper(); b.navigate("location.reload()") }
func (b *browser) goBack() { b.t.Helper(); b.navigate("history.back()") }

func (b *browser) reloadUntil(text string) {
	b.t.Helper()
	b.waitFor(`fetch(location.href).then((r) => r.text()).then((html) => { window.fetched = html }) && window.fetched?.includes(` + jsLiteral(text) + `)`)
	b.reload()
	b.waitText(text)
}

// wantHomeWithout checks that the home page has the session and one key, without its value.
func (b *browser) wantHomeWithout(token string) {
	b.t.Helper()
	b.waitFor(`document.querySelectorAll(".my-tokens tbody tr").length === 2`)
	if strings.Contains(b.html(), token) {
		b.t.Errorf("the page shows the token %s again", token)
	}
}

// sessionToken reads the cookie that scripts cannot see.
func (b *browser) sessionToken() string {
	b.t.Helper()
	var session struct{ ID string }
	for _, c := range devTools(b, network.GetCookies, obj{}).Cookies {
		if data, _ := base64.RawURLEncoding.DecodeString(c.Value); c.Name == "grove_session" && json.Unmarshal(data, &session) == nil {
			return session.ID
		}
	}
	b.t.Fatal("the browser has no session")
	return ""
}

func (b *browser) html() string { return evaluate[string](b, `document.documentElement.outerHTML`) }

// history returns the addresses and titles of the window's history.
func (b *browser) history() string {
	return jsLiteral(devTools(b, cdppage.GetNavigationHistory, obj{}))
}

// revisitHistory goes back to the page that has created the key, and returns the HTML of all pages.
func (b *browser) revisitHistory() (pages string) {
	b.t.Helper()
	for evaluate[string](b, `location.pathname`) != "/ui/new-token" {
		b.goBack()
		pages += b.html()
	}
	return pages
}
