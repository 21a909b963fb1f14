package jwt

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/tokengrove/grove/engine"
)

// maxRedirectURI is the maximum length of a redirect URI in bytes.
const maxRedirectURI = 2048

// authURL starts a browser login. The caller is unauthenticated, so a disallowed redirect URI only
// yields an empty URL, as in Vault.
func (m *method) authURL(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq)
	switch {
	case c == nil:
		return nil, cmp.Or(err, engine.Invalid("could not load configuration"))
	case !c.oidcEnabled():
		return nil, engine.Invalid("OIDC login is not configured for this mount")
	}
	name, redirect := requestedRole(rq, c), rq.Text("redirect_uri")
	switch {
	case name == "":
		return nil, errNoRole
	case redirect == "":
		return nil, engine.Invalid("missing redirect_uri")
	}
	r, err := requireRole(rq, name)
	if err != nil {
		return nil, err
	}
	namespace := ""
	if c.Client.NamespaceInState {
		redirect, namespace = splitNamespace(redirect)
	}
	if r.Type != typeOIDC || len(redirect) > maxRedirectURI || !validRedirect(redirect, r.Browser.Redirects) {
		return &engine.Response{
			Data: map[string]any{"auth_url": ""},
			Warnings: []string{
				"no URL: either the role is of type jwt, or redirect_uri is not among its allowed_redirect_uris",
			},
		}, nil
	}
	if c.Client.Mode == modeFormPost {
		// The form is posted to the API, not to the UI.
		redirect = strings.Replace(redirect, "ui/vault", "v1", 1)
	}
	s, err := m.keySource(rq.Outside, c)
	if err != nil {
		return nil, err
	}
	p, err := s.getProvider(ctx)
	if err != nil {
		return nil, err
	}
	a, err := newAttempt(rq, name, redirect, rq.Text("client_nonce"))
	if err != nil {
		return nil, err
	}
	state, err := a.state(rq)
	if err != nil {
		return nil, err
	}
	if namespace != "" {
		state += namespaceMark + namespace
	}
	return &engine.Response{Data: map[string]any{"auth_url": c.authorizationURL(p, r, a, state)}}, nil
}

// authorizationURL returns the provider's URL that the browser must visit.
func (c *config) authorizationURL(p *provider, r *role, a *attempt, state string) string {
	options := []oauth2.AuthCodeOption{oidc.Nonce(a.nonce())}
	switch {
	case c.implicitFlow():
		options = append(options, oauth2.SetAuthURLParam("response_mode", modeFormPost),
			oauth2.SetAuthURLParam("response_type", typeIDToken))
	case c.Client.Mode == modeFormPost:
		options = append(options, oauth2.SetAuthURLParam("response_mode", modeFormPost),
			oauth2.S256ChallengeOption(a.verifier()))
	default:
		options = append(options, oauth2.S256ChallengeOption(a.verifier()))
	}
	if r.Browser.MaxAge > 0 {
		options = append(options,
			oauth2.SetAuthURLParam("max_age", strconv.FormatInt(engine.Whole(r.Browser.MaxAge), 10)))
	}
	return c.oauthConfig(p, r, a.Redirect, "").AuthCodeURL(state, options...)
}

// oauthConfig returns the configuration for the oauth2 package.
func (c *config) oauthConfig(p *provider, r *role, redirect, secret string) *oauth2.Config {
	scopes := r.Browser.Scopes
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = append([]string{oidc.ScopeOpenID}, scopes...)
	}
	endpoint := p.Endpoint()
	if endpoint.AuthStyle = oauth2.AuthStyleInHeader; p.secretInBody {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: c.Client.ID, ClientSecret: secret, RedirectURL: redirect, Endpoint: endpoint, Scopes: scopes,
	}
}

// splitNamespace removes the namespace parameter from a redirect URI and returns both parts.
func splitNamespace(redirect string) (rest, namespace string) {
	u, err := url.Parse(redirect)
	if err != nil {
		return redirect, ""
	}
	q := u.Query()
	if namespace = q.Get("namespace"); namespace == "" {
		return redirect, ""
	}
	q.Del("namespace")
	u.RawQuery = q.Encode()
	return u.String(), namespace
}

// validRedirect reports whether a redirect URI is allowed. The port of a loopback address is
// ignored (RFC 8252, 7.3).
func validRedirect(redirect string, allowed []string) bool {
	u, err := url.Parse(redirect)
	if err != nil {
		return false
	}
	if !isLoopback(u.Hostname()) {
		return slices.ContainsFunc(allowed, func(a string) bool { return strings.EqualFold(a, redirect) })
	}
	u.Host = u.Hostname()
	return slices.ContainsFunc(allowed, func(a string) bool {
		v, err := url.Parse(a)
		if err != nil {
			return false
		}
		v.Host = v.Hostname()
		return u.String() == v.String()
	})
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
