package jwt

import (
	"cmp"
	"context"
	"slices"
	"strings"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// config is the stored configuration of a mount.
type config struct {
	Keys        keyConfig    `json:"keys"`
	Client      clientConfig `json:"client"`
	Algorithms  []string     `json:"jwt_supported_algs"`
	BoundIssuer string       `json:"bound_issuer,omitempty"`
	DefaultRole string       `json:"default_role,omitempty"`
}

// keyConfig selects the source of verification keys. Exactly one of DiscoveryURL, JWKSURL and
// PublicKeys is set.
type keyConfig struct {
	DiscoveryURL string   `json:"oidc_discovery_url,omitempty"`
	DiscoveryCA  string   `json:"oidc_discovery_ca_pem,omitempty"`
	JWKSURL      string   `json:"jwks_url,omitempty"`
	JWKSCA       string   `json:"jwks_ca_pem,omitempty"`
	PublicKeys   []string `json:"jwt_validation_pubkeys"`
}

// clientConfig holds Grove's settings as a client of an OpenID provider.
type clientConfig struct {
	ID string `json:"oidc_client_id,omitempty"`
	// Secret is sealed.
	Secret []byte   `json:"oidc_client_secret,omitempty"`
	Mode   string   `json:"oidc_response_mode,omitempty"`
	Types  []string `json:"oidc_response_types"`
	// NamespaceInState moves the namespace parameter from the redirect URI into the state.
	NamespaceInState bool `json:"namespace_in_state"`
}

// Labels that bind each sealed value to its purpose.
const (
	secretLabel = "config/oidc_client_secret"
	stateLabel  = "state"
	postedLabel = "posted"
)

// Response types and modes.
const (
	typeCode, typeIDToken   = "code", "id_token"
	modeQuery, modeFormPost = "query", "form_post"
)

// loadConfig returns the configuration, or nil if it has not been written.
func loadConfig(rq *engine.Request) (*config, error) {
	return engine.LoadOrNil(rq.Storage, "config", new(config))
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq)
	if c == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	return &engine.Response{Data: map[string]any{
		"oidc_discovery_url": c.Keys.DiscoveryURL, "oidc_discovery_ca_pem": c.Keys.DiscoveryCA,
		"oidc_client_id":     c.Client.ID,
		"oidc_response_mode": c.Client.Mode, "oidc_response_types": engine.OrEmpty(c.Client.Types),
		"default_role":           c.DefaultRole,
		"jwt_validation_pubkeys": engine.OrEmpty(c.Keys.PublicKeys), "jwt_supported_algs": engine.OrEmpty(c.Algorithms),
		"jwks_url":   c.Keys.JWKSURL,
		"jwks_pairs": []string{}, "jwks_ca_pem": c.Keys.JWKSCA, "bound_issuer": c.BoundIssuer,
		"provider_config":    map[string]any{},
		"namespace_in_state": c.Client.NamespaceInState, "unsupported_critical_cert_extensions": []string{},
	}}, nil
}

// writeConfig replaces the configuration, so omitted fields are cleared. A JWKS or discovery URL is
// accepted only if keys can be fetched from it.
func (m *method) writeConfig(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	old, err := loadConfig(rq)
	if err != nil {
		return nil, err
	}
	c := newConfig(rq.Values, old)
	if err := c.validate(rq.Text("oidc_client_secret") != ""); err != nil {
		return nil, err
	}
	ignored, err := checkUnsupported(rq.Values)
	if err != nil {
		return nil, err
	}
	rs := &engine.Response{}
	if rs.Advice, err = m.probeKeys(ctx, rq.Outside, c); err != nil {
		return nil, err
	}
	rs.Advice = append(rs.Advice, ignored...)
	if secret := rq.Text("oidc_client_secret"); secret != "" {
		if c.Client.Secret, err = rq.Seal(secretLabel, []byte(secret)); err != nil {
			return nil, err
		}
	}
	return rs, rq.Storage.Save("config", c)
}

func newConfig(v engine.Values, old *config) *config {
	c := &config{
		Keys: keyConfig{
			DiscoveryURL: v.Text("oidc_discovery_url"), DiscoveryCA: v.Text("oidc_discovery_ca_pem"),
			JWKSURL: v.Text("jwks_url"),
			JWKSCA:  v.Text("jwks_ca_pem"), PublicKeys: v.Strings("jwt_validation_pubkeys"),
		},
		Client: clientConfig{
			ID: v.Text("oidc_client_id"), Mode: v.Text("oidc_response_mode"),
			Types: v.Strings("oidc_response_types"), NamespaceInState: true,
		},
		Algorithms: v.Strings("jwt_supported_algs"), BoundIssuer: v.Text("bound_issuer"),
		DefaultRole: strings.ToLower(v.Text("default_role")),
	}
	switch {
	case v.Has("namespace_in_state"):
		c.Client.NamespaceInState = v.Boolean("namespace_in_state")
	case old != nil:
		c.Client.NamespaceInState = old.Client.NamespaceInState
	}
	return c
}

// validate runs the checks that need no network, in the same order as Vault.
func (c *config) validate(hasSecret bool) error {
	sources := 0
	for _, given := range []bool{c.Keys.DiscoveryURL != "", len(c.Keys.PublicKeys) > 0, c.Keys.JWKSURL != ""} {
		if given {
			sources++
		}
	}
	switch {
	case sources != 1:
		return engine.Invalid("exactly one of 'jwt_validation_pubkeys', 'jwks_url' or 'oidc_discovery_url' must be set")
	case (c.Client.ID != "") != hasSecret:
		return engine.Invalid("both 'oidc_client_id' and 'oidc_client_secret' must be set for OIDC")
	case c.Client.ID != "" && c.Keys.DiscoveryURL == "":
		return engine.Invalid("'oidc_discovery_url' must be set for OIDC")
	}
	if _, err := c.staticKeys(); err != nil {
		return err
	}
	if err := checkAlgorithms(c.Algorithms); err != nil {
		return err
	}
	if slices.ContainsFunc(c.Client.Types, func(t string) bool { return t != typeCode && t != typeIDToken }) {
		return engine.Invalid("invalid response_types %v. 'code' and 'id_token' are allowed", c.Client.Types)
	}
	switch c.Client.Mode {
	case "", modeQuery:
		if slices.Contains(c.Client.Types, typeIDToken) {
			return engine.Invalid("query response_mode may not be used with an id_token response_type")
		}
	case modeFormPost:
	default:
		return engine.Invalid("invalid response_mode: %q: 'query' and 'form_post' are allowed", c.Client.Mode)
	}
	return nil
}

// checkUnsupported judges the Vault parameters that Grove does not implement. It refuses those without
// which logins would fail or get the wrong groups.
func checkUnsupported(v engine.Values) (warnings []string, err error) {
	switch provider := v.Object("provider_config"); {
	case len(v.Strings("jwks_pairs")) > 0:
		return nil, engine.Invalid("jwks_pairs is not supported: use jwks_url, and a mount for each issuer")
	case len(provider) == 1 && provider["provider"] == "azure":
		warnings = append(warnings, "provider_config has no effect: a role with a groups_claim refuses the users "+
			"whose groups do not fit into their token")
	case len(provider) > 0:
		return nil, engine.Invalid("invalid provider_config: no provider-specific handling is supported: " +
			"claims and groups come from the token, and from the provider's userinfo endpoint")
	}
	if len(v.Strings("unsupported_critical_cert_extensions")) > 0 {
		warnings = append(warnings, "unsupported_critical_cert_extensions has no effect: "+
			"certificates with unknown critical extensions are refused")
	}
	return warnings, nil
}

// probeKeys verifies that keys can be fetched from the configured URL, if there is one.
func (m *method) probeKeys(ctx context.Context, outside *remote.Outside, c *config) (warnings []string, err error) {
	name, endpoint := "jwks_url", c.Keys.JWKSURL
	if c.Keys.DiscoveryURL != "" {
		name, endpoint = "oidc_discovery_url", c.Keys.DiscoveryURL
	}
	if endpoint == "" {
		return nil, nil
	}
	plain, err := checkURL(name, endpoint)
	if err != nil {
		return nil, err
	}
	if plain {
		warnings = []string{name + " is plain HTTP: an attacker on the network can forge logins"}
	}
	s, err := m.keySource(outside, c)
	switch {
	case err != nil && c.Keys.DiscoveryURL == "":
		return nil, engine.Invalid("error checking jwks_ca_pem: %v", err)
	case err != nil:
		return nil, engine.Invalid("error checking oidc discovery URL: oidc_discovery_ca_pem: %v", err)
	}
	keys, _, err := s.keys.get(ctx)
	if err != nil {
		if c.Keys.DiscoveryURL == "" {
			return nil, engine.Invalid("error checking jwks URL %s: %s", endpoint, operatorMessage(err))
		}
		return nil, engine.Invalid("error checking oidc discovery URL: %s", operatorMessage(err))
	}
	if len(keys) == 0 {
		warnings = append(warnings, name+": the key set is empty, so logins fail until the provider publishes a key")
	}
	return warnings, nil
}

// staticKeys parses jwt_validation_pubkeys.
func (c *config) staticKeys() (staticKeys, error) {
	keys := make(staticKeys, len(c.Keys.PublicKeys))
	for i, text := range c.Keys.PublicKeys {
		var err error
		if keys[i], err = parsePublicKey(text); err != nil {
			return nil, engine.Invalid("%v", err)
		}
	}
	return keys, nil
}

// keySet returns the configured keys for signature verification.
func (m *method) keySet(outside *remote.Outside, c *config) (keySet, error) {
	if len(c.Keys.PublicKeys) > 0 {
		return c.staticKeys()
	}
	return m.keySource(outside, c)
}

// oidcEnabled reports whether users can log in with a browser.
func (c *config) oidcEnabled() bool { return c.Keys.DiscoveryURL != "" && c.Client.ID != "" }

// implicitFlow reports whether the provider returns an ID token directly instead of a code.
func (c *config) implicitFlow() bool { return slices.Contains(c.Client.Types, typeIDToken) }

// algorithms returns the configured signature algorithms, or fallback if there are none.
func (c *config) algorithms(fallback []jose.SignatureAlgorithm) []jose.SignatureAlgorithm {
	if len(c.Algorithms) == 0 {
		return fallback
	}
	out := make([]jose.SignatureAlgorithm, len(c.Algorithms))
	for i, a := range c.Algorithms {
		out[i] = jose.SignatureAlgorithm(a)
	}
	return out
}
