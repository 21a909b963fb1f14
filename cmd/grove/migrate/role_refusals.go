package migrate

import (
	"fmt"
	"slices"
	"strings"
)

// roleRefusal is a kind of request that a role serves at the old server, and refuses in Grove.
type roleRefusal struct {
	applies bool
	// intended is true if the role has a setting whose only purpose is such a request. That is a
	// difference. Otherwise the role only tolerates the request, and the report has a note.
	intended bool
	requests string
}

// roleRefusals examines a role of the old server.
type roleRefusals func(role object) []roleRefusal

func (m *migration) reportRefusals(path string, refusals []roleRefusal) {
	for _, r := range refusals {
		switch text := "These roles are copied, but in Grove they refuse " + r.requests; {
		case r.applies && r.intended:
			m.differ(Warning, path, text)
		case r.applies:
			m.note(path, text)
		}
	}
}

// usesTemplate reports whether a field of a role has an identity template in effect.
func usesTemplate(role object, field string) bool {
	return role.flag(field+"_template") && strings.Contains(fmt.Sprint(role[field]), "{{")
}

func sshRefusals(role object) []roleRefusal {
	users, hosts := role.flag("allow_user_certificates"), role.flag("allow_host_certificates")
	// Vault before it had the option, and OpenBao with "*", need no principals.
	allowsNone := func(list string) bool { return !role.has("allow_empty_principals") || role.text(list) == "*" }
	domains := role.text("allowed_domains")
	lengths := role.object("allowed_user_key_lengths")
	return []roleRefusal{{
		applies: role.flag("allow_empty_principals") || hosts && allowsNone("allowed_domains") ||
			users && role.text("default_user") == "" && allowsNone("allowed_users"),
		intended: role.flag("allow_empty_principals"),
		requests: "a certificate without principals. Let their clients send valid_principals.",
	}, {
		applies:  hosts && domains != "*" && (role.flag("allow_subdomains") || strings.ContainsAny(domains, "*?")),
		intended: strings.ContainsAny(domains, "*?"),
		requests: "host principals with * or ?. Let their clients list the names.",
	}, {
		applies: usesTemplate(role, "allowed_users") || usesTemplate(role, "default_user") ||
			usesTemplate(role, "allowed_domains"),
		requests: "a name from a template whose value is missing, or has a wildcard, a comma or an outer blank. " +
			"With allow_subdomains, a dot counts too. Check the values of their users.",
	}, {
		applies:  usesTemplate(role, "default_extensions"),
		requests: "a token without a value for the template in default_extensions. Give such clients another role.",
	}, {
		applies:  !isUnset(role["default_critical_options"]) && role.text("allowed_critical_options") == "",
		requests: "to change a default critical option. If clients must, name it in allowed_critical_options.",
	}, {
		applies:  role.text("allowed_extensions") == "*" && hasRestriction(role.object("default_extensions")),
		requests: "to change the value of a default extension. If clients must, name it in allowed_extensions.",
	}, {
		applies: lengths.has("dsa") || lengths.has("ssh-dss"), intended: true,
		requests: "DSA keys. Replace the keys of their clients.",
	}}
}

// hasRestriction reports whether an extension is no privilege, so that Grove keeps it in every certificate.
func hasRestriction(extensions object) bool {
	for name := range extensions {
		if !strings.HasPrefix(name, "permit-") && name != "no-touch-required" {
			return true
		}
	}
	return false
}

func pkiRefusals(role object) []roleRefusal {
	hasGlob := func(field string) bool {
		return slices.ContainsFunc(role.texts(field), func(s string) bool { return s != "*" && strings.Contains(s, "*") })
	}
	return []roleRefusal{{
		applies: role.flag("allow_token_displayname"), intended: true,
		requests: "the display name of a token. Allow the names with a template in allowed_domains.",
	}, {
		applies: role.flag("allow_globs_in_identity_templates"), intended: true,
		requests: "the names that only a * in the value of a template allows. Put the glob into the role.",
	}, {
		applies: usesTemplate(role, "allowed_domains") || usesTemplate(role, "allowed_uri_sans"),
		requests: "a name from a template whose value has a *, or a separator beside subdomains or globs, and an " +
			"e-mail address from a template without an @. Check the values of their users.",
	}, {
		applies: role.flag("allow_glob_domains") && hasGlob("allowed_domains") || hasGlob("allowed_uri_sans"),
		requests: "a name in which a * would reach over an @, or out of the host of a URI. " +
			"Add patterns for such names if clients need them.",
	}, {
		applies:  slices.ContainsFunc(role.texts("allowed_user_ids"), func(id string) bool { return id != "*" }),
		requests: "a user ID in another letter case than allowed_user_ids has. Add the spellings of their clients.",
	}, {
		applies:  role.text("key_type") == "any" && role.integer("key_bits") > 2048,
		requests: "RSA keys with less than key_bits. Lower that if their clients have such keys.",
	}}
}
