package cert

import (
	_ "embed"

	"github.com/tokengrove/grove/engine"
)

//go:embed reference.yaml
var reference string

// MountType implements engine.Typed.
func (method) MountType() engine.MountType {
	return engine.MountType{Name: "cert", Reference: reference, Layout: layout, InNamespaces: true}
}

// Description implements engine.Described.
func (method) Description() string {
	return "Clients log in with a TLS certificate."
}

var configSchema = &engine.Schema{
	Noun: "configuration",
	Help: "Settings for all certificates of this mount.",
	Groups: []engine.Group{{Title: "Renewal", Fields: []engine.Field{
		{Name: "disable_binding", Kind: engine.Boolean,
			Help: "A token can be renewed without the certificate of its login."},
	}}, {Title: "Identity", Fields: []engine.Field{
		{Name: "enable_identity_alias_metadata", Kind: engine.Boolean,
			Help: "A login copies the metadata of its certificate to the alias, where templates can read it."},
	}}},
	Compat: engine.Fields{"ocsp_cache_size": engine.Integer},
}

var entrySchema = &engine.Schema{
	Noun: "certificate",
	Help: "A trusted authority or client certificate, with constraints on the clients.",
	Deletion: "Clients that match only this certificate can no longer log in. " +
		"Existing tokens stay valid until they expire.",
	Groups: []engine.Group{
		{Title: "Trust", Fields: []engine.Field{
			{Name: "certificate", Kind: engine.Text, Format: engine.Multiline, Required: true,
				Help: "Certificates of authorities or of individual clients, in PEM format."},
			{Name: "display_name", Kind: engine.Text,
				Help: "Display name of the tokens. Defaults to the name."},
			{Name: "allowed_metadata_extensions", Kind: engine.Strings,
				Help: "OIDs of the extensions that are copied into the metadata of a token."},
		}},
		{Title: "Constraints", Advanced: true, Fields: []engine.Field{
			{Name: "allowed_names", Kind: engine.Strings,
				Help: "Patterns for the common name, a DNS name or an email address."},
			{Name: "allowed_common_names", Kind: engine.Strings,
				Help: "Patterns for the common name, such as web-*."},
			{Name: "allowed_dns_sans", Kind: engine.Strings,
				Help: "Patterns for a DNS name, such as *.example.com."},
			{Name: "allowed_email_sans", Kind: engine.Strings,
				Help: "Patterns for an email address."},
			{Name: "allowed_uri_sans", Kind: engine.Strings,
				Help: "Patterns for a URI, such as spiffe://example.com/*."},
			{Name: "allowed_organizational_units", Kind: engine.Strings,
				Help: "Patterns for an organizational unit."},
			{Name: "required_extensions", Kind: engine.Strings,
				Help: "Mandatory extensions, as OID:PATTERN or hex:OID:PATTERN."},
		}},
		{Title: "OCSP", Advanced: true, Fields: []engine.Field{
			{Name: "ocsp_enabled", Kind: engine.Boolean,
				Help: "Each login asks a responder whether the certificate is revoked."},
			{Name: "ocsp_ca_certificates", Kind: engine.Text, Format: engine.Multiline,
				Help: "Additional certificates that verify responses, in PEM format."},
			{Name: "ocsp_servers_override", Kind: engine.Strings,
				Help: "URLs of responders, instead of those in the certificate."},
			{Name: "ocsp_fail_open", Kind: engine.Boolean,
				Help: "A login succeeds if no responder answers."},
			{Name: "ocsp_query_all_servers", Kind: engine.Boolean,
				Help: "All responders are asked, even after one has answered."},
			{Name: "ocsp_this_update_max_age", Kind: engine.Seconds,
				Help: "Maximum age of a response."},
			{Name: "ocsp_max_retries", Kind: engine.Integer, Default: "4",
				Help: "Number of retries of a failed query, at most 10."},
		}},
		engine.TokenGroup,
	},
	// lease is the oldest name of token_ttl.
	Compat: engine.Fields{"lease": engine.Seconds}.
		With(engine.TokenCompat("policies", "ttl", "max_ttl", "period", "bound_cidrs")),
}

var crlSchema = &engine.Schema{
	Noun:     "revocation list",
	Help:     "Certificates on a revocation list cannot log in.",
	Deletion: "The revoked certificates can log in again, unless they are on another list.",
	Groups: []engine.Group{{Title: "Revoked certificates", Fields: []engine.Field{
		{Name: "crl", Kind: engine.Text, Format: engine.Multiline, Required: true, Secret: true,
			Help: "The list in PEM format. Grove stores only its serial numbers."},
	}}},
	Compat: engine.Fields{"url": engine.Text},
}
