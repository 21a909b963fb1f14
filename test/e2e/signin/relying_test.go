package signin

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/totptest"
)

// company is a cluster behind a balancer, and the browser of one person.
type company struct {
	cluster
	balancer balancer
	browser  window
}

// TestRelyingParties lets programs that know nothing of Grove complete their flows in Chromium. The parts
// run one after the other, so that they do not take each other's turns at the balancer.
func TestRelyingParties(t *testing.T) {
	t.Parallel()
	chromium, mcpSite := startChromium(t), newSite(t)
	c := start(t, mcpSite.url+"/mcp")
	b := c.startBalancer()
	c.Write("identity/oidc/config", fields{"issuer": b.url})
	c.Write("identity/oidc/scope/email", fields{"template": `{"email": {{identity.entity.metadata.email}}}`})
	c.Write(strings.TrimSuffix(providerPath, "/"), fields{"scopes_supported": "email"})
	enter := func(t *testing.T) company { return company{c.on(t), b, openWindow(t, chromium)} }

	t.Run("mod_auth_openidc", func(t *testing.T) { testApache(t, enter(t)) })
	t.Run("go-oidc", func(t *testing.T) { testGoOIDC(t, enter(t)) })
	t.Run("MCP Go SDK", func(t *testing.T) { testMCP(t, enter(t), mcpSite) })
}

// hire creates an account with an e-mail address, and returns the ID of its entity.
func (c company) hire(name string) string {
	c.T.Helper()
	entity := c.logIn(name).entity
	c.Write("identity/entity/id/"+entity, fields{"name": name, "metadata": fields{"email": name + "@example.com"}})
	return entity
}

// register creates a confidential client, and returns its credentials as variables.
func (c company) register(name string, at site) []string {
	c.T.Helper()
	path := "identity/oidc/client/" + name
	c.Write(path, fields{"redirect_uris": at.url + "/callback", "assignments": "allow_all"})
	r := c.Expect(200, c.Nodes[0], "GET", path, c.Root, nil)
	return []string{"CLIENT_ID=" + r.Text("data", "client_id"), "CLIENT_SECRET=" + r.Text("data", "client_secret")}
}

// requirePasscode returns the authenticator app of an entity, which needs it from now on.
func (c company) requirePasscode(entity string) totptest.App {
	c.T.Helper()
	// With this period, a passcode stays valid for as long as the test can wait.
	method := c.Write("identity/mfa/method/totp", fields{"issuer": "Example", "period": "1h"}).Text("data", "method_id")
	key := c.Write("identity/mfa/method/totp/admin-generate", fields{"method_id": method, "entity_id": entity})
	c.Write("identity/mfa/login-enforcement/one", fields{"mfa_method_ids": method, "identity_entity_ids": entity})
	return totptest.Scan(c.T, key.Text("data", "url"))
}

func (c company) signOut() {
	c.T.Helper()
	c.browser.open(c.balancer.url + "/ui/home")
	c.browser.follow("#sign-out")
	c.browser.awaitPage(c.balancer.url, "is revoked")
}

// testApache opens a page behind Apache, and returns to it after a password and a passcode.
func testApache(t *testing.T, c company) {
	apache, err := exec.LookPath("/usr/sbin/apache2")
	if _, missing := os.Stat("/usr/lib/apache2/modules/mod_auth_openidc.so"); err != nil || missing != nil {
		t.Skip("NO MOD_AUTH_OPENIDC: SIGNING IN TO APACHE IS NOT TESTED (install apache2-bin and libapache2-mod-auth-openidc)")
	}
	wiki := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s for %s %s", r.URL.RequestURI(), r.Header.Get("OIDC_CLAIM_sub"), r.Header.Get("OIDC_CLAIM_email"))
	}))
	t.Cleanup(wiki.Close)
	config, err := filepath.Abs("testdata/openidc.conf")
	if err != nil {
		t.Fatal(err)
	}
	at, dir := newSite(t), t.TempDir()
	startProgram(t, append(c.register("wiki", at),
		"LISTEN="+at.address, "RUNTIME_DIR="+dir, "ISSUER="+c.balancer.issuer(), "CA_FILE="+c.balancer.authority,
		"PASSPHRASE="+rand.Text(), "APPLICATION="+wiki.URL,
	), apache, "-f", config, "-DFOREGROUND")
	log := filepath.Join(dir, "error.log")
	t.Cleanup(func() {
		// The module completes a login even if userinfo fails.
		if text := e2etest.Tail(log); t.Failed() || strings.Contains(text, "auth_openidc:error") {
			t.Errorf("Apache's log ends with\n%s", text)
		}
	})
	amy := c.hire("amy")
	app := c.requirePasscode(amy)
	at.awaitListener(t)

	c.browser.open(at.url + "/plans?year=next")
	c.browser.enterPassword("amy")
	c.browser.fill(`input[autocomplete="one-time-code"]`, app.Code(time.Now()))
	c.browser.follow("main button.primary")
	c.browser.awaitPage(at.url, "/plans?year=next for "+amy+" amy@example.com")
}

// testGoOIDC signs in twice with one password. Signing out of Grove then ends the application's token.
func testGoOIDC(t *testing.T, c company) {
	at := newSite(t)
	startProgram(t, append(c.register("webapp", at), "SSL_CERT_FILE="+c.balancer.authority), buildRelying(t, "webapp"),
		"-listen="+at.address, "-issuer="+c.balancer.issuer(), "-redirect="+at.url+"/callback")
	signedIn := "Signed in: " + c.hire("bob") + " bob@example.com"
	at.awaitListener(t)

	c.browser.open(at.url + "/login")
	c.browser.enterPassword("bob")
	c.browser.awaitPage(at.url, signedIn)
	c.browser.open(at.url + "/login")
	c.browser.awaitPage(at.url, signedIn)

	c.signOut()
	c.browser.open(at.url)
	c.browser.awaitPage(at.url, "failed: userinfo: 401")
}

// testMCP lets two agents obtain a consent: one registers itself, and the other knows its client ID.
func testMCP(t *testing.T, c company, at site) {
	trust := "SSL_CERT_FILE=" + c.balancer.authority
	startProgram(t, []string{trust, "GROVE_ADDR=" + c.balancer.url, "GROVE_ROLE_ID=" + roleID, "GROVE_SECRET_ID=" + secretID},
		buildRelying(t, "mcpserver"), "-listen="+at.address, "-uri="+c.resource, "-scope=notes payroll diary")
	client := buildRelying(t, "mcpclient")
	c.hire("eve")
	at.awaitListener(t)
	decide := func(button string) {
		t.Helper()
		c.browser.wantText("#client", "agent")
		c.browser.wantText("#rights", "notes")
		c.browser.follow(button)
		c.browser.awaitPage("http://127.0.0.1:", "Return to the agent.")
	}
	wantLine := func(agent *program, word, want string) {
		t.Helper()
		if got := agent.nextLine(word); !strings.Contains(got, want) {
			t.Errorf("got the %s %s, want %q in it", word, got, want)
		}
	}
	wantResult := func(agent *program, path, want string) {
		t.Helper()
		fmt.Fprintln(agent.input, path)
		wantLine(agent, "result", want)
	}

	first := startProgram(t, []string{trust}, client, "-server="+c.resource)
	c.browser.open(first.nextLine("open"))
	c.browser.enterPassword("eve")
	decide("#allow")
	wantResult(first, "notes/today", "the text of notes")
	wantResult(first, "payroll/today", "403 Forbidden") // the resource offers it, and she lacks it
	wantResult(first, "diary/today", "403 Forbidden")   // she has it, and the resource does not offer it

	second := startProgram(t, []string{trust}, client, "-server="+c.resource, "-client-id="+agentID)
	c.browser.open(second.nextLine("open"))
	decide("#allow")
	wantResult(second, "notes/today", "the text of notes")

	// After she has signed out, the server refuses the next call, and the agent asks her again.
	c.signOut()
	fmt.Fprintln(first.input, "notes/today")
	c.browser.open(first.nextLine("open"))
	c.browser.enterPassword("eve")
	decide("#deny")
	wantLine(first, "error", "access_denied")
}
