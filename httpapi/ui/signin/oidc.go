package signin

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const (
	// callbackPrefix and the name of the mount form the path of the redirect URI.
	callbackPrefix  = page.SignIn + "/callback/"
	attemptCookie   = "grove_oidc"
	attemptLifetime = 10 * time.Minute
)

// Roles and providers that were set up for Vault's web interface allow only its redirect URI, which has the
// name of the mount between these parts.
const vaultCallbackPrefix, vaultCallbackSuffix = "/ui/vault/auth/", "/oidc/callback"

// attempt binds a login at a provider to the browser that began it. The state keeps a link from
// signing the user in as someone else. The nonce makes a leaked callback address useless.
type attempt struct {
	Namespace, Mount, Nonce, Next string
	StateHash                     [sha256.Size]byte
}

func (m method) callbackPath() string {
	return (&url.URL{Path: callbackPrefix + m.Mount}).EscapedPath()
}

// beginOIDC sends the browser to the provider.
func beginOIDC(c *page.Context, f *form) error {
	a := attempt{Namespace: c.Namespace, Mount: f.Method.Mount, Nonce: rand.Text(), Next: f.Next}
	callback := c.Origin() + f.Method.callbackPath()
	query := ""
	if c.Namespace != "" { // the login method moves it into the state, unless namespace_in_state is false
		query = "?namespace=" + strings.TrimSuffix(c.Namespace, "/")
	}
	var begun struct {
		URL string `json:"auth_url"`
	}
	vaultCallback := url.URL{Path: vaultCallbackPrefix + f.Method.Mount + vaultCallbackSuffix}
	for _, uri := range []string{callback, c.Origin() + vaultCallback.EscapedPath()} {
		body := map[string]string{"role": c.Form("role"), "redirect_uri": uri + query, "client_nonce": a.Nonce}
		if err := c.Write(f.Method.path("oidc", "auth_url"), body, &begun); err != nil {
			return err
		}
		if begun.URL != "" {
			break
		}
	}
	provider, err := url.Parse(begun.URL)
	if err != nil || provider.Scheme != "https" && provider.Scheme != "http" {
		return page.Errorf(http.StatusBadRequest,
			"The role must have the type oidc, and %s among its allowed_redirect_uris.", callback)
	}
	a.StateHash = sha256.Sum256([]byte(provider.Query().Get("state")))
	if c.Cookies.Set(attemptCookie, a, attemptLifetime) != nil {
		a.Next = "" // an application's state can exceed a cookie, and its request works once the user is signed in
		if err := c.Cookies.Set(attemptCookie, a, attemptLifetime); err != nil {
			return err
		}
	}
	return c.Render(page.View{Template: "provider", Title: "Opening your provider", Forward: begun.URL, Data: provider})
}

// finishOIDC handles the browser's return from the provider.
func finishOIDC(c *page.Context, f *form) error {
	var a attempt
	if !c.Cookies.Get(attemptCookie, &a) || a.Namespace != c.Namespace || a.Mount != f.Method.Mount ||
		a.StateHash != sha256.Sum256([]byte(c.Query("state"))) {
		return page.Errorf(http.StatusBadRequest,
			"This sign-in has expired or was begun in another browser. Try again.")
	}
	c.Cookies.Delete(attemptCookie)
	f.Next = a.Next
	answer := providerAnswer(c.Query)
	answer.Set("client_nonce", a.Nonce)
	return login(c, f, page.Call{Method: http.MethodGet, Path: f.Method.path("oidc", "callback"), Query: answer})
}

func finishAtVaultCallback(c *page.Context) error {
	mount, ok := strings.CutSuffix(c.Request.PathValue("mount"), vaultCallbackSuffix)
	if !ok {
		return c.Redirect(page.SignIn)
	}
	c.Request.SetPathValue("mount", mount)
	return withCallbackForm(finishOIDC)(c)
}

// withCallbackForm is withForm for the return from a provider, whose state may name the namespace.
func withCallbackForm(step func(*page.Context, *form) error) func(*page.Context) error {
	return func(c *page.Context) error {
		if _, namespace, ok := strings.Cut(cmp.Or(c.Form("state"), c.Query("state")), ",ns="); ok {
			query := c.Request.URL.Query()
			query.Set("namespace", namespace)
			c.Request.URL.RawQuery = query.Encode()
		}
		return withForm(step)(c)
	}
}

// receiveOIDCForm handles response_mode=form_post. A form from another site arrives without
// cookies, so the login continues after a redirect. The login method stores a posted ID token until
// then, so the redirect's URL does not contain it.
func receiveOIDCForm(c *page.Context, f *form) error {
	if idToken := c.Form("id_token"); idToken != "" && f.Method.supportsOIDC() {
		body := map[string]string{"state": c.Form("state"), "id_token": idToken}
		if err := c.Write(f.Method.path("oidc", "callback"), body, nil); err != nil {
			return page.Errorf(page.Status(err), "The provider's ID token was not accepted: %v", err)
		}
	}
	answer := providerAnswer(c.Form)
	if c.Namespace != "" {
		answer.Set("namespace", c.Namespace)
	}
	return c.Redirect(f.Method.callbackPath() + "?" + answer.Encode())
}

func providerAnswer(parameter func(name string) string) url.Values {
	answer := url.Values{}
	for _, name := range []string{"state", "code", "error", "error_description"} {
		if value := parameter(name); value != "" {
			answer.Set(name, value)
		}
	}
	return answer
}
