package jwt

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (*method) MountType() engine.MountType {
	return engine.MountType{Name: "jwt", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (*method) Description() string {
	return "People log in at an OpenID provider, and workloads with a signed JWT."
}

var configSchema = &engine.Schema{
	Noun:     "configuration",
	Help:     "The issuer of the tokens. Set either a discovery URL, a JWKS URL or public keys.",
	Replaces: true,
	Groups: []engine.Group{
		{Title: "OpenID provider", Fields: []engine.Field{
			{Name: "oidc_discovery_url", Kind: engine.Text,
				Help: "Address of the provider, without /.well-known/openid-configuration."},
			{Name: "oidc_client_id", Kind: engine.Text,
				Help: "Grove's client ID at the provider. Logins with a browser need it."},
			{Name: "oidc_client_secret", Kind: engine.Text, Secret: true, Removable: true, ReadAs: "oidc_client_id",
				Help: "Secret that belongs to the client ID."},
			{Name: "oidc_discovery_ca_pem", Kind: engine.Text, Format: engine.Multiline,
				Help: "Authority of the provider. Defaults to those of the system."},
		}},
		{Title: "Other sources of keys", Advanced: true, Fields: []engine.Field{
			{Name: "jwks_url", Kind: engine.Text,
				Help: "Address of a JSON Web Key Set."},
			{Name: "jwks_ca_pem", Kind: engine.Text, Format: engine.Multiline,
				Help: "Authority of that address. Defaults to those of the system."},
			{Name: "jwt_validation_pubkeys", Kind: engine.Strings, Format: engine.Multiline,
				Help: "Public keys in PEM format."},
		}},
		{Title: "Logins", Fields: []engine.Field{
			{Name: "default_role", Kind: engine.Text,
				Help: "Role for logins that name none."},
			{Name: "bound_issuer", Kind: engine.Text,
				Help: "Required value of the iss claim."},
			{Name: "jwt_supported_algs", Kind: engine.Strings,
				Help: "Accepted signature algorithms, such as RS256."},
		}},
		{Title: "Browser flow", Advanced: true, Fields: []engine.Field{
			{Name: "oidc_response_mode", Kind: engine.Text, Default: modeQuery, Choices: []string{"query", "form_post"},
				Help: "The way in which the provider returns its response."},
			{Name: "oidc_response_types", Kind: engine.Strings,
				Help: "Either code, the default, or id_token, which needs form_post."},
			{Name: "namespace_in_state", Kind: engine.Boolean, Default: "true",
				Help: "Moves the namespace parameter from the redirect URI into the state."},
		}},
	},
	Compat: engine.Fields{
		"provider_config": engine.Object, "jwks_pairs": engine.Array,
		"unsupported_critical_cert_extensions": engine.Strings,
	},
}

var roleSchema = &engine.Schema{
	Noun:     "role",
	Help:     "A role describes the claims that a login needs and the tokens that it gets.",
	Deletion: "Logins with this role fail. Existing tokens stay valid until they expire, but cannot be renewed.",
	Groups: []engine.Group{
		{Title: "Login", Fields: []engine.Field{
			{Name: "role_type", Kind: engine.Text, Default: typeOIDC, Choices: []string{"oidc", "jwt"}, Resets: true,
				Help: "With oidc, people log in with a browser. With jwt, clients send a token."},
			{Name: "user_claim", Kind: engine.Text, Required: true,
				Help: "Claim that identifies the user, such as sub or email."},
			{Name: "user_claim_json_pointer", Kind: engine.Boolean,
				Help: "The user claim is a JSON pointer, such as /user/name."},
			{Name: "allowed_redirect_uris", Kind: engine.Strings,
				Help: "Addresses to which the provider may return the browser. Required for oidc."},
			{Name: "oidc_scopes", Kind: engine.Strings,
				Help: "Scopes in addition to openid."},
		}},
		{Title: "Claims", Fields: []engine.Field{
			{Name: "bound_audiences", Kind: engine.Strings,
				Help: "The aud claim must contain one of these values."},
			{Name: "bound_subject", Kind: engine.Text,
				Help: "Required value of the sub claim."},
			{Name: "bound_claims", Kind: engine.Object,
				Help: `Required values of other claims, such as {"team": ["ops", "dev"]}.`},
			{Name: "bound_claims_type", Kind: engine.Text, Default: boundString, Choices: []string{"string", "glob"},
				Resets: true,
				Help:   "With glob, a * in a bound claim matches any text."},
			{Name: "groups_claim", Kind: engine.Text,
				Help: "Claim that must contain a list of groups."},
			{Name: "claim_mappings", Kind: engine.Pairs,
				Help: "Claims to copy into the metadata of a token, each with its key there."},
			{Name: unverifiedCNFField, Kind: engine.Boolean,
				Help: "A JWT whose cnf claim Grove cannot verify logs in without proof of its key. x5t#S256 always binds."},
		}},
		{Title: "Time limits", Advanced: true, Fields: []engine.Field{
			{Name: "max_age", Kind: engine.Seconds,
				Help: "Longest time since the user authenticated at the provider."},
			{Name: "clock_skew_leeway", Kind: engine.SignedSeconds,
				Help: "Tolerance for clocks: 1m by default, and none if negative."},
			{Name: "expiration_leeway", Kind: engine.SignedSeconds,
				Help: "Lifetime of a JWT without exp: 2m30s by default, and none if negative."},
			{Name: "not_before_leeway", Kind: engine.SignedSeconds,
				Help: "Tolerance for a JWT without nbf: 2m30s by default, and none if negative."},
		}},
		engine.TokenGroup,
	},
	Compat: engine.Fields{"verbose_oidc_logging": engine.Boolean}.
		With(engine.TokenCompat("policies", "num_uses", "ttl", "max_ttl", "period", "bound_cidrs")),
}
