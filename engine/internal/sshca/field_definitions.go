package sshca

import "github.com/tokengrove/grove/engine"

var issuerSchema = &engine.Schema{
	Noun: "issuer",
	Help: "An issuer is a key that signs certificates.",
	Deletion: "Its private key is lost, and its roles can no longer sign. " +
		"Hosts accept its certificates for as long as they trust its public key.",
	Groups: []engine.Group{{Title: "Issuer", Fields: []engine.Field{
		{Name: "issuer_name", Kind: engine.Text, Help: "A name by which roles and paths can refer to the issuer."},
	}}},
}

var roleSchema = &engine.Schema{
	Noun:     "role",
	Help:     "A role decides which certificates or one-time passwords a token can get.",
	Deletion: "Tokens can no longer use the role. What it has issued stays valid.",
	Replaces: true,
	Selector: "key_type",
	Variants: []engine.Variant{
		{Name: caRole, Help: "Signs the keys of users or hosts.", Groups: []engine.Group{
			userGroup, hostGroup, lifetimeGroup, permissionGroup, signatureGroup,
		}},
		{Name: otpRole, Help: "Issues one-time passwords, which a helper on each host verifies.", Groups: []engine.Group{
			otpGroup,
		}},
	},
	Compat: engine.Fields{
		"allow_empty_principals": engine.Boolean,
		// These belong to the key_type dynamic, which Vault has removed.
		"key": engine.Text, "admin_user": engine.Text, "install_script": engine.Text, "key_option_specs": engine.Text,
		"key_bits": engine.Integer,
	},
}

var userGroup = engine.Group{Title: "User certificates", Fields: []engine.Field{
	{Name: "allow_user_certificates", Kind: engine.Boolean, Help: "The role signs the keys of users."},
	{
		Name: "allowed_users", Kind: engine.Text,
		Help: "The user names that a caller may ask for, with commas. A single * allows every name, including root.",
	},
	{Name: "allowed_users_template", Kind: engine.Boolean, Help: "The allowed users may contain identity templates."},
	{
		Name: "default_user", Kind: engine.Text,
		Help: "The user for a request that names none. A certificate gets it only if it is among the allowed users.",
	},
	{Name: "default_user_template", Kind: engine.Boolean, Help: "The default user may contain identity templates."},
}}

var hostGroup = engine.Group{Title: "Host certificates", Advanced: true, Fields: []engine.Field{
	{Name: "allow_host_certificates", Kind: engine.Boolean, Help: "The role signs the keys of hosts."},
	{
		Name: "allowed_domains", Kind: engine.Text,
		Help: "The domains of the hosts, with commas. A single * allows every host.",
	},
	{Name: "allowed_domains_template", Kind: engine.Boolean, Help: "The domains may contain identity templates."},
	{Name: "allow_bare_domains", Kind: engine.Boolean, Help: "A host may have the name of an allowed domain itself."},
	{Name: "allow_subdomains", Kind: engine.Boolean, Help: "A host may have any name below an allowed domain."},
}}

var (
	ttlField = engine.Field{
		Name: "ttl", Kind: engine.Seconds,
		Help: "The lifetime, unless the request has one. By default, it is the default TTL of the mount.",
	}
	maxTTLField = engine.Field{
		Name: "max_ttl", Kind: engine.Seconds,
		Help: "The longest lifetime. By default, it is the maximum TTL of the mount.",
	}
)

var lifetimeGroup = engine.Group{Title: "Lifetime", Fields: []engine.Field{
	ttlField, maxTTLField,
	{
		Name: "revoke_with_token", Kind: engine.Boolean,
		Help: "A certificate enters the revocation list when the token that obtained it is revoked or expires. " +
			"A write that omits this field keeps its value.",
	},
	{
		Name: "not_before_duration", Kind: engine.Seconds, Default: "30s",
		Help: "The time by which a certificate is backdated, for hosts whose clocks are slow.",
	},
}}

var permissionGroup = engine.Group{Title: "Extensions and critical options", Fields: []engine.Field{
	{
		Name: "default_extensions", Kind: engine.Pairs,
		Help: "The extensions of a certificate, such as permit-pty with an empty value. " +
			"A request with extensions drops the other permit- extensions, and keeps the rest.",
	},
	{
		Name: "default_extensions_template", Kind: engine.Boolean,
		Help: "The values of the default extensions may contain identity templates.",
	},
	{
		Name: "allowed_extensions", Kind: engine.Text,
		Help: "The extensions that a caller may add or change, with commas. A single * allows adding any.",
	},
	{
		Name: "default_critical_options", Kind: engine.Pairs,
		Help: "The restrictions in every certificate, such as force-command or source-address.",
	},
	{
		Name: "allowed_critical_options", Kind: engine.Text,
		Help: "The critical options that a caller may add or change, with commas. " +
			"Without a list, a caller may add any option and change none.",
	},
}}

var signatureGroup = engine.Group{Title: "Keys and principals", Advanced: true, Fields: []engine.Field{
	{Name: "issuer_ref", Kind: engine.Text, Default: defaultRef, Help: "The name or ID of the issuer that signs."},
	{
		Name: "algorithm_signer", Kind: engine.Text, Default: defaultRef, Choices: signatureAlgorithms,
		Help: "The signature algorithm of an issuer with an RSA key, for which default means rsa-sha2-256.",
	},
	{
		Name: "allowed_user_key_lengths", Kind: engine.Object,
		Help: `The types and sizes of the keys that the role signs, such as {"ed25519": 0, "rsa": [3072, 4096]}. ` +
			"By default, it signs all.",
	},
	{
		Name: "key_id_format", Kind: engine.Text,
		Help: "The key ID, which hosts write to their logs. " +
			"It may contain {{token_display_name}}, {{role_name}} and {{public_key_hash}}.",
	},
	{
		Name: "allow_user_key_ids", Kind: engine.Boolean,
		Help: "A caller may choose the key ID, and so the name in the logs of hosts.",
	},
	{
		Name: "allow_commas_in_identity_templates", Kind: engine.Boolean,
		Help: "A comma in the value of a template separates several allowed names. " +
			"Set it only if users cannot choose that value.",
	},
}}

var otpGroup = engine.Group{Title: "One-time passwords", Fields: []engine.Field{
	{Name: "default_user", Kind: engine.Text, Required: true, Help: "The user for a request that names none."},
	{
		Name: "allowed_users", Kind: engine.Text,
		Help: "The other user names that a caller may ask for, with commas. A single * allows every name.",
	},
	{Name: "cidr_list", Kind: engine.Text, Help: "The CIDR blocks of the hosts of one-time passwords, with commas."},
	{Name: "exclude_cidr_list", Kind: engine.Text, Help: "The CIDR blocks for which the role issues no password."},
	{Name: "port", Kind: engine.Integer, Default: "22", Help: "The port that a response with a password names."},
	ttlField, maxTTLField,
}}
