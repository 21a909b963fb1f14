package e2e

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

const (
	guideVerifier = "the-verifier-has-at-least-forty-three-characters"
	ivysPassword  = "a-password-of-ivy"
)

// openSignInGuide opens a guide as the administrator of production, who has enabled userpass already.
func openSignInGuide(t *testing.T, name string, replacements ...string) (*e2etest.Driver, *e2etest.Page) {
	t.Helper()
	c := e2etest.Start(t, 1)
	c.SwitchToAdministrator()
	return c, c.OpenPage(name, append(replacements,
		"grove auth enable -listing-visibility=unauth userpass", "grove auth tune -listing-visibility=unauth userpass",
		"grove identity add-person", "echo "+ivysPassword+" | grove identity add-person")...)
}

// runSetUp runs the example that does the job of a guide, which must have at most five commands.
func runSetUp(p *e2etest.Page, words string) {
	p.T.Helper()
	p.FollowUntil(words)
	example := p.Example(words)
	if commands := strings.Count(example, "grove "); commands > 5 {
		p.T.Errorf("got %d commands, want at most five:\n%s", commands, example)
	}
	p.RunChecked(example)
}

// guideBrowser plays Ivy's browser and the application.
type guideBrowser struct {
	t      *testing.T
	client http.Client
	issuer string
}

func newGuideBrowser(t *testing.T, address string) *guideBrowser {
	jar, _ := cookiejar.New(nil)
	return &guideBrowser{t: t, client: http.Client{Jar: jar}, issuer: address + "/v1/identity/oidc/provider/default"}
}

// read returns the body of a successful response.
func (b *guideBrowser) read(rs *http.Response, err error) (body string, address *url.URL) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
	defer rs.Body.Close()
	data, err := io.ReadAll(rs.Body)
	if err != nil || rs.StatusCode != http.StatusOK {
		b.t.Fatalf("%s: got status %d and the error %v, want 200:\n%s", rs.Request.URL, rs.StatusCode, err, data)
	}
	return string(data), rs.Request.URL
}

func (b *guideBrowser) readJSON(rs *http.Response, err error) (fields map[string]any) {
	b.t.Helper()
	body, _ := b.read(rs, err)
	if err := json.Unmarshal([]byte(body), &fields); err != nil {
		b.t.Fatal(err)
	}
	return fields
}

var (
	hiddenInput = regexp.MustCompile(`<input type="hidden" name="(\w+)" value="([^"]*)">`)
	forwardedTo = regexp.MustCompile(`content="0; url=([^"]*)"`)
)

// getTokens runs the code flow through the pages. It signs in and consents if a page asks for that.
func (b *guideBrowser) getTokens(request url.Values, secret string) map[string]any {
	b.t.Helper()
	challenge := sha256.Sum256([]byte(guideVerifier))
	request.Set("response_type", "code")
	request.Set("code_challenge", base64.RawURLEncoding.EncodeToString(challenge[:]))
	request.Set("code_challenge_method", "S256")
	endpoints := b.readJSON(b.client.Get(b.issuer + "/.well-known/openid-configuration"))
	page, address := b.read(b.client.Get(endpoints["authorization_endpoint"].(string) + "?" + request.Encode()))
	submit := func(target string, form url.Values) {
		for _, m := range hiddenInput.FindAllStringSubmatch(page, -1) {
			form.Set(m[1], html.UnescapeString(m[2]))
		}
		page, address = b.read(b.client.PostForm(target, form))
	}
	if strings.Contains(page, `id="password"`) {
		submit(address.String()+"&with=userpass", url.Values{"username": {"ivy"}, "password": {ivysPassword}})
	}
	if strings.Contains(page, `id="allow"`) {
		submit(address.String(), url.Values{"decision": {"allow"}})
	}
	m := forwardedTo.FindStringSubmatch(page)
	if m == nil {
		b.t.Fatalf("the page does not lead back to the application:\n%s", page)
	}
	answer, err := url.Parse(html.UnescapeString(m[1]))
	if err != nil || !answer.Query().Has("code") {
		b.t.Fatalf("got the answer %s, want a code", m[1])
	}
	form := url.Values{
		"grant_type": {"authorization_code"}, "code": answer.Query()["code"], "code_verifier": {guideVerifier},
		"client_id": request["client_id"], "redirect_uri": request["redirect_uri"], "resource": request["resource"],
	}
	if secret != "" {
		form.Set("client_secret", secret)
	}
	return b.readJSON(b.client.PostForm(endpoints["token_endpoint"].(string), form))
}

func TestSignInGuide(t *testing.T) {
	t.Parallel()
	c, p := openSignInGuide(t, "docs/sign-in.md")
	runSetUp(p, "Set up the sign-in")
	node := c.Nodes[0]
	client := c.Expect(http.StatusOK, node, "GET", "identity/oidc/client/wiki", c.Root, nil)
	b := newGuideBrowser(t, node.URL)
	signIn := func(scope string) string {
		return b.getTokens(url.Values{
			"client_id": {client.Text("data", "client_id")}, "redirect_uri": {"https://wiki.example/callback"}, "scope": {scope},
		}, client.Text("data", "client_secret"))["access_token"].(string)
	}
	userinfo := func(token string) string {
		return p.RunScript(`curl -sS -H "Authorization: Bearer ` + token + `" ` + b.issuer + "/userinfo\n")
	}
	ivy := c.Expect(http.StatusOK, node, "GET", "identity/entity/name/ivy", c.Root, nil).Text("data", "id")
	if got := userinfo(signIn("openid")); !strings.Contains(got, `"sub":"`+ivy) {
		t.Errorf("got %s, want Ivy's entity as the subject", got)
	}

	p.FollowUntil("Shorten the tokens")
	token := signIn("openid profile")
	for _, claim := range []string{`"preferred_username":"ivy"`, `"email":"ivy@example.com"`, `"groups":["staff"]`} {
		if got := userinfo(token); !strings.Contains(got, claim) {
			t.Errorf("got %s, want %s", got, claim)
		}
	}
	p.Follow()
	if got := userinfo(token); !strings.Contains(got, "invalid_token") {
		t.Errorf("got %s after the revocation, want invalid_token", got)
	}
}

func TestConsentGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "jq")
	c, p := openSignInGuide(t, "docs/consent.md", "# Before the set-up\n", "grove secrets enable -path=secret kv-v2\n")
	runSetUp(p, "Set up the consent")
	tokens := newGuideBrowser(t, c.Nodes[0].URL).getTokens(url.Values{
		"client_id": {"assistant"}, "redirect_uri": {"http://127.0.0.1:49152/callback"}, "resource": {"http://127.0.0.1:3000/mcp"},
	}, "")
	p.RunScript("token=" + tokens["access_token"].(string) + "\n")
	p.FollowUntil("As Ivy")
	p.RunScript("VAULT_TOKEN=$(grove login -token-only -method=userpass username=ivy password=" + ivysPassword + ")\n")
	p.FollowUntil("As the administrator")
	if got := p.Run("Check the agent's token"); !strings.Contains(got, `"active":false`) {
		t.Errorf("got %s after Ivy's revocation, want an inactive token", got)
	}
	p.RunScript("VAULT_TOKEN=" + c.Root + "\n")
	p.Follow()
}
