package sysapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/request"
)

// The settings of a mount.
var (
	descriptionGroup = engine.Group{Title: "General", Fields: []engine.Field{
		{Name: "description", Kind: engine.Text,
			Help: "A note on the purpose of the mount."},
	}}
	loginGroup = engine.Group{Title: "Logins", Fields: []engine.Field{
		{Name: "listing_visibility", Kind: engine.Text, Default: "hidden", Choices: []string{"hidden", "unauth"},
			Help: "With unauth, the method is listed publicly, so the sign-in page can offer it."},
		{Name: "token_type", Kind: engine.Text, Default: "default-service", Choices: request.TokenTypes,
			Help: "Roles and users can override a default type."},
	}}
	lifetimeGroup = engine.Group{Title: "Lifetimes", Fields: []engine.Field{
		{Name: "default_lease_ttl", Kind: engine.Text, Format: engine.Duration, Default: "system",
			Help: "Lifetime of new tokens and leases. Defaults to that of the system."},
		{Name: "max_lease_ttl", Kind: engine.Text, Format: engine.Duration, Default: "system",
			Help: "Lifetime that renewals cannot exceed. Defaults to that of the system."},
	}}
	auditGroup = engine.Group{Title: "Audit", Advanced: true, Fields: []engine.Field{
		{Name: "audit_non_hmac_request_keys", Kind: engine.Strings,
			Help: "Fields of requests that audit devices record in clear."},
		{Name: "audit_non_hmac_response_keys", Kind: engine.Strings,
			Help: "Fields of responses that audit devices record in clear."},
	}}
	lockoutGroup = engine.Group{Title: "Lockout", Advanced: true, Fields: []engine.Field{
		{Name: "lockout_threshold", Kind: engine.Integer, ReadAs: "user_lockout_threshold",
			Help: "Number of failed logins that lock a user out."},
		{Name: "lockout_duration", Kind: engine.Seconds, ReadAs: "user_lockout_duration",
			Help: "Duration of a lockout."},
		{Name: "lockout_counter_reset_duration", Kind: engine.Seconds, ReadAs: "user_lockout_counter_reset_duration",
			Help: "Time after which failed logins are forgotten."},
		{Name: "lockout_disable", Kind: engine.Boolean, ReadAs: "user_lockout_disable",
			Help: "Users are never locked out."},
	}}.Within("user_lockout_config", engine.Object)
)

var (
	authTuneSchema = tuneSchema(descriptionGroup, loginGroup, lifetimeGroup, lockoutGroup, auditGroup)
	// plainTuneSchema is for the mounts without logins.
	plainTuneSchema = tuneSchema(descriptionGroup, lifetimeGroup, auditGroup)

	authSchema = enableSchema(engine.Schema{
		Noun: "login method",
		Help: "A login method exchanges the credentials of people and machines for tokens.",
		Deletion: "All its tokens are revoked, with their descendants and leases. Its configuration, " +
			"users and roles are deleted.",
	}, loginGroup, lifetimeGroup, auditGroup)
	secretSchema = enableSchema(engine.Schema{
		Noun: "secrets engine",
		Help: "A secrets engine stores secrets (KV), " +
			"or ties resources in other systems to the lifetime of a token.",
		Deletion: "A KV mount loses all its secrets. A transit mount loses its keys, so that nothing decrypts " +
			"their ciphertexts. A PKI or SSH mount loses the keys of its CAs and serves no revocation lists. " +
			"Leases end, their resources are revoked, and the configuration and the roles are deleted.",
	}, lifetimeGroup, auditGroup)
)

// All mount routes decode the fields of login methods, a superset of the fields of secrets engines.
// configFields are the content of the field "config" of a new mount.
var (
	enableFields = authSchema.Kinds()
	tuneFields   = authTuneSchema.Kinds()
	configFields = tuneFields.With(engine.Fields{"force_no_cache": engine.Boolean})
)

// anyCaseField makes a new login method ignore the case of aliases.
const anyCaseField = "case_insensitive_aliases"

// mountCompat holds the fields outside of the forms that both new and existing mounts accept.
var mountCompat = engine.Fields{
	"path": engine.Text, "options": engine.Pairs, "plugin_name": engine.Text, "plugin_version": engine.Text,
	"identity_token_key": engine.Text,
}

func tuneSchema(groups ...engine.Group) *engine.Schema {
	return &engine.Schema{
		Noun: "mount settings", Help: "Limits and defaults for the whole mount.", Groups: groups,
		Compat: mountCompat.With(engine.Fields{
			"passthrough_request_headers": engine.Strings, "allowed_response_headers": engine.Strings,
			"delegated_auth_accessors": engine.Strings, "allowed_managed_keys": engine.Strings,
			"trim_request_trailing_slashes": engine.Boolean, listedTypeField: engine.Text,
		}),
	}
}

// enableSchema adds the fields of a new mount to s.
func enableSchema(s engine.Schema, config ...engine.Group) engine.Schema {
	s.Selector, s.Groups = "type", []engine.Group{descriptionGroup}
	for _, g := range config {
		s.Groups = append(s.Groups, g.Within("config", engine.Object))
	}
	s.Compat = mountCompat.With(engine.Fields{
		"local": engine.Boolean, "seal_wrap": engine.Boolean, "external_entropy_access": engine.Boolean,
		anyCaseField: engine.Boolean,
	})
	return s
}
