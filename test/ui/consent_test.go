package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

const notesURI = "https://notes.example/mcp"

// offerNotes lets a new client ask for consent to the resource notes. It returns a login of Amy, who holds one of
// the two offered policies.
func (s *server) offerNotes(client string, furtherURIs ...string) (app *application, login string) {
	s.t.Helper()
	app = s.registerApplication(client, furtherURIs...)
	s.api("PUT", "sys/policies/acl/notes-read", obj{"policy": `path "secret/data/notes/*" { capabilities = ["read", "list"] }`})
	s.api("PUT", "sys/policies/acl/notes-write", obj{"policy": `path "secret/data/notes/*" { capabilities = ["update"] }`})
	s.api("POST", "sys/auth/approle", obj{"type": "approle"})
	s.api("POST", "auth/approle/role/notes", obj{"role_id": "notes"})
	s.api("POST", "sys/grove/oauth2/resources/notes", obj{
		"uri": notesURI, "clients": []string{client}, "policies": "notes-read,notes-write", "approle": "notes", "ttl": "1h",
	})
	app.request.Set("resource", notesURI)
	app.request.Set("scope", "notes-read notes-write")
	login, _ = s.addAmy("notes-read")
	return app, login
}

func TestConsentInTheBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	app, _ := s.offerNotes("assistant")
	b := s.browse("")
	app.sendAway(b, "get")
	b.enterAmysPassword()
	for selector, want := range map[string]string{
		"#client": "assistant", "#destination": strings.TrimPrefix(app.URL, "https://"), "#resource": notesURI,
		"#rights": "notes-read", "#rules": "secret/data/notes/*",
		"#withheld": "notes-write", "#end": "or when you sign out",
	} {
		b.waitFor(fmt.Sprintf(`document.querySelector(%q).innerText.includes(%q)`, selector, want))
	}
	b.audit("consent")
	b.click("#deny")
	if answer := app.awaitAnswer(b); answer.Get("error") != "access_denied" || answer.Has("code") {
		t.Errorf("got %v, want access_denied", answer)
	}

	app.sendAway(b, "get")
	b.waitText("Allow access?")
	s.api("POST", "identity/entity/id/"+s.api("POST", "auth/userpass/login/amy", obj{"password": "pw"}).Text("auth", "entity_id"),
		obj{"policies": "notes-write"})
	b.click("#allow")
	token, scope := app.redeem(app.awaitAnswer(b))
	if scope != "notes-read" {
		t.Errorf("got the scope %q, want only notes-read, which the page has shown", scope)
	}
	isActive := func() bool {
		form := url.Values{"token": {token}, "audience": {notesURI}}
		u := s.visit()
		u.header.Set("Authorization", "Bearer "+s.Root)
		return strings.Contains(u.send("POST", "/v1/sys/grove/oauth2/introspect", form.Encode()).want(200).Body, `"active":true`)
	}
	if !isActive() {
		t.Error("the consent is not active")
	}

	b.open("/ui/home")
	for _, text := range []string{"assistant acts for you at notes", "notes-read"} {
		b.waitFor(`document.querySelector(".purpose").innerText.includes(` + jsLiteral(text) + `)`)
	}
	b.waitFor(`!document.querySelector("tr:has(.purpose) .rotate")`)
	b.audit("home-with-consent")
	b.follow("tr:has(.purpose) .revoke")
	b.follow("main button.danger")
	if isActive() {
		t.Error("the consent outlives its revocation")
	}
}

var hiddenField = regexp.MustCompile(`<input type="hidden" name="(scope|until)" value="([^"]*)">`)

func TestOnlyThePersonsOwnFormConsents(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	app, login := s.offerNotes("assistant")
	amy := s.signIn(login)
	consent := amy.get(app.address()).want(200, "Allow access?")
	allow := url.Values{"decision": {"allow"}}
	for _, m := range hiddenField.FindAllStringSubmatch(consent.Body, -1) {
		allow.Set(m[1], strings.ReplaceAll(m[2], "&#43;", "+"))
	}
	approval := "&" + url.Values{"approved_scope": allow["scope"], "approved_until": allow["until"], "decision": {"allow"}}.Encode()
	_, query, _ := strings.Cut(app.address(), "?")
	for _, r := range []response{
		amy.get(app.address()+approval).want(200, "Allow access?"),
		amy.get(consent.Path+approval).want(200, "Allow access?"),
		amy.send("POST", authorizeEndpoint, query+approval).want(200, "Allow access?"),
		amy.send("POST", consent.Path, allow.Encode()).want(403, "Nothing was changed"),
		amy.post(consent.Path, nil).want(400, "Choose Allow or Deny"),
	} {
		if to := r.forwardsTo(); to != "" {
			t.Errorf("%s forwards to %s without a consent", r.Path, to)
		}
	}
	if answer := app.readAnswer(amy.get(app.address("prompt", "none")).forwardsTo()); answer.Get("error") != "consent_required" {
		t.Errorf("got %v, want consent_required", answer)
	}
	amy.get(app.address())
	amy.header.Set("Sec-Fetch-Site", "cross-site")
	amy.post(consent.Path, allow).want(403, "another site")
	amy.header.Del("Sec-Fetch-Site")
	app.redeem(app.readAnswer(amy.post(consent.Path, allow).want(200).forwardsTo()))
	amy.get(app.address()).want(200, "Allow access?") // no earlier consent skips the page
}

func TestConsentPageCannotBeFramed(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	app, login := s.offerNotes("assistant")
	amy := s.signIn(login)
	consent := amy.get(app.address()).want(200, "Allow access?")
	if got := consent.Header.Get("X-Frame-Options"); got != "DENY" {
		t.Errorf("got X-Frame-Options %q, want DENY", got)
	}

	// Another port is the same site, so the frame gets the session's cookie, and stays in the page's process.
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `<!doctype html><iframe src="%s" onload="window.loaded = true"></iframe>`, r.URL.Query().Get("src"))
	}))
	t.Cleanup(site.Close)
	b := amy.browse()
	b.expectError("frame-ancestors 'none'")
	for path, wantRefused := range map[string]bool{consent.Path: true, app.address(): true, "/v1/sys/health": false} {
		b.do(chromedp.Navigate(site.URL + "?src=" + url.QueryEscape(s.URL+path)))
		b.waitFor(`window.loaded`)
		frames := devTools(b, page.GetFrameTree, obj{}).FrameTree.ChildFrames
		isShown := len(frames) == 1 && strings.HasPrefix(frames[0].Frame.URL, s.URL)
		if isShown == wantRefused {
			t.Errorf("%s: got the frames %s, want a refusal: %t", path, jsLiteral(frames), wantRefused)
		}
	}
}

func TestClientNameAndRedirectStayText(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	const markup = `<img src=x onerror="alert('x')">`
	form := url.Values{"name": {markup}, "redirect_uris": {"https://wiki.example/"}}
	if r := s.signIn(s.Root).post("/ui/applications/new", form).want(400, "invalid name"); strings.Contains(r.Body, "<img src=x") {
		t.Errorf("the refused name is markup, want text:\n%s", r.Body)
	}
	name := strings.Repeat("W", 60)
	app, _ := s.offerNotes(name)
	redirect := app.URL + `/"><img/src=x>';url=/other?"<b>`
	s.api("POST", "identity/oidc/client/"+name, obj{"redirect_uris": []string{redirect}})
	s.api("PUT", "sys/policies/acl/notes-read", obj{"policy": `path "<img src=x><b>` + name + `" { capabilities = ["read"] }`})
	address := app.address("redirect_uri", redirect)
	const onlyText = `!document.querySelector("main :is(img, b, i), body > :not(header, main, dialog)")`

	b := s.browse("")
	devTools(b, page.AddScriptToEvaluateOnNewDocument, obj{"source": recordForwarding})
	b.open(address)
	b.waitText("continue to " + name)
	b.enterAmysPassword()
	b.waitFor(`document.getElementById("client").innerText === ` + jsLiteral(name))
	b.waitFor(onlyText + ` && document.getElementById("destination").innerText.startsWith("127.0.0.1:")`)
	b.waitText("<img src=x><b>")
	b.audit("consent-hostile")
	b.click("#allow")
	b.waitFor(`window.forwardedTo && document.getElementById("continue") && ` + onlyText)
	b.audit("authorize-forwarding")
	to, err := url.Parse(evaluate[string](b, `window.forwardedTo`))
	want, _ := url.Parse(redirect)
	if err != nil || to.Host != want.Host || to.Path != want.Path || to.Query().Get("state") != awkwardState {
		t.Fatalf("got a forwarding to %v, want one to %s", to, redirect)
	}
	app.request.Set("redirect_uri", redirect)
	app.redeem(to.Query())

	admin := s.browse(s.Root)
	admin.open("/ui/applications")
	admin.waitText(`<img/src=x>`)
	admin.waitFor(onlyText)
	admin.audit("applications-hostile")
}

// recordForwarding keeps the browser on a page that opens another site, whose address it stores in forwardedTo.
const recordForwarding = `navigation.addEventListener("navigate", (event) => {
	if (new URL(event.destination.url).origin === location.origin) return;
	event.preventDefault();
	window.forwardedTo = event.destination.url;
})`

func TestHomeDoesNotBuryAConsentUnderItsChildren(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	app, login := s.offerNotes("assistant")
	amy := s.signIn(login)
	page := amy.get(app.address())
	allow := url.Values{"decision": {"allow"}}
	for _, m := range hiddenField.FindAllStringSubmatch(page.Body, -1) {
		allow.Set(m[1], strings.ReplaceAll(m[2], "&#43;", "+"))
	}
	consent, _ := app.redeem(app.readAnswer(amy.post(page.Path, allow).want(200).forwardsTo()))
	exchange := url.Values{
		"grant_type": {"urn:ietf:params:oauth:grant-type:token-exchange"}, "subject_token": {consent},
		"subject_token_type": {"urn:ietf:params:oauth:token-type:access_token"}, "client_id": {"notes"},
		"client_secret": {s.api("POST", "auth/approle/role/notes/secret-id", nil).Text("data", "secret_id")},
	}
	for range 30 {
		s.visit().send("POST", "/v1/sys/grove/oauth2/token", exchange.Encode()).want(200)
	}
	amy.get("/ui/home").want(200, "assistant acts for you at notes", "30 children")
	accessor := s.api("POST", "auth/token/lookup", obj{"token": consent}).Text("data", "accessor")
	amy.get("/ui/home?below="+accessor).want(200, "notes calls Grove for assistant")
}
