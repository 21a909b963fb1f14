package idtoken

import (
	"slices"

	"github.com/tokengrove/grove/engine"
)

// Provider is an OpenID Connect issuer, with the clients and the scopes that it serves.
type Provider struct {
	Issuer           string   `json:"issuer,omitempty"` // scheme, host and port; "" for that of identity tokens
	AllowedClientIDs []string `json:"allowed_client_ids"`
	Scopes           []string `json:"scopes_supported"`
}

// Validate checks the fields that name no other setting.
func (p *Provider) Validate() error {
	if slices.ContainsFunc(p.AllowedClientIDs, invalidClientID) {
		return engine.Invalid("each of allowed_client_ids needs printable ASCII characters")
	}
	return nil
}

// Allows reports whether the provider serves a client.
func (p *Provider) Allows(clientID string) bool { return allowsClient(p.AllowedClientIDs, clientID) }

// Supported returns those of the provider's scopes that are in names.
func (p *Provider) Supported(names []string) []string {
	return slices.DeleteFunc(slices.Clone(p.Scopes), func(name string) bool { return !slices.Contains(names, name) })
}
