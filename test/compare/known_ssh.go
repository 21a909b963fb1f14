package main

import (
	"encoding/json"
	"maps"
	"strings"
)

var knownInSSH = []knownKind{
	known("no principals", "refused", onlyGroveRefuses("without principals"),
		not(withInput(`request\.valid_principals`, ".+"))),
	known("no principals", "the default user", withInput(`request\.valid_principals`, ""),
		anyOf(inField(`signed_key\.principals`, `\[.+\]`, "null"), onlyPeerRefuses("no principals specified"))),
	known("host principals", "a wildcard", withInput(`request\.valid_principals`, `\*\..*`),
		onlyGroveRefuses("for wildcards")),
	known("`critical_options`", "added to those of the role", keepsDefaults("critical_options")),
	known("`critical_options`", "those of the role do not change", withInput(`role\.default_critical_options`, ".+"),
		withInput(`request\.critical_options`, ".*(force-command|source-address).*"),
		onlyGroveRefuses("allowed_critical_options")),
	known("a flag with a value, such as `permit-pty=true`", "set without the value",
		inField(`signed_key\.extensions`, ".*", ".*"),
		func(d difference) bool { return d.grove == withoutFlagValue(d.peer) }),
	known("`extensions`", "a restriction of the role stays", withInput(`role\.default_extensions`, ".*login@.*"),
		keepsDefaults("extensions")),
	known("`extensions`", "a default that is not in the allowed list",
		withInput(`role\.default_extensions`, ".*permit-pty.*"),
		onlyPeerRefuses(`extensions \[permit-pty\] are not on allowed list`)),
	known("blanks after commas", "ignored", anyOf(
		allOf(withInput(`role\.cidr_list`, ".*, .*"), onlyPeerRefuses("invalid CIDR entry")),
		allOf(withInput(`role\.allowed_extensions`, ".*, permit-user-rc"),
			onlyPeerRefuses(`\[permit-user-rc\] are not on allowed`)),
		allOf(withInput(`role\.allowed_critical_options`, ".*, source-address"),
			onlyPeerRefuses(`allowed list: \[source-address\]`)))),
	known("`ttl`", "0 asks for that of the role", withInput(`request\.ttl`, "0|"), withInput(`role\.(max_)?ttl`, ".+"),
		anyOf(inField(`signed_key\.valid_before`, ".*", ".*"), onlyPeerRefuses("ttl is larger than maximum"))),
	known("`ttl`", "lifetimes of one-time passwords", inStep("role"), withInput(`role\.ttl`, ".+"),
		inField("(max_)?ttl", ".*", absent)),
	known("mistakes of the client", "400 for 500", peerSays500),

	known(additions, "revoke_with_token", inStep("role"), inField("revoke_with_token", "false", absent)),
	known(additions, "a warning about a role", inStep("role"), withInput(`role\.unknown`, ".*"),
		inField("status", "200", "204")),
	known(additions, "other forms of inputs", anyOf(
		allOf(withInput(`request\.cert_type`, ""), onlyPeerRefuses("cert_type must be")),
		allOf(withInput(`request\.valid_principals`, `\[.*`), onlyPeerRefuses(`field "valid_principals"`)),
		allOf(withInput(`role\.cidr_list`, `[\d.]+`), onlyPeerRefuses("invalid CIDR address")))),
	known(additions, "an allowed type of key", inStep("issue"), anyOf(
		allOf(withInput(`role\.allowed_user_key_lengths`, ".*(nistp|ec:)256.*"), onlyPeerRefuses("key_type value not in"),
			not(withInput(`request\.key_(type|bits)`, "ed25519|384|521"))),
		allOf(withInput(`request\.key_type`, "ed25519"), onlyPeerRefuses("key_bits value not in")))),
}

var withoutFlagValue = strings.NewReplacer(
	`"permit-pty":"true"`, `"permit-pty":""`, `"permit-pty":"yes"`, `"permit-pty":""`,
	`"permit-pty":"<nil>"`, `"permit-pty":""`,
).Replace

// keepsDefaults requires that Grove has exactly the peer's options on top of the role's defaults.
func keepsDefaults(options string) condition {
	return func(d difference) bool {
		defaults, _ := d.inputs["role.default_"+options].(object)
		want := maps.Clone(defaults)
		return d.field == "signed_key."+options && len(defaults) > 0 &&
			json.Unmarshal([]byte(withoutFlagValue(d.peer)), &want) == nil && d.grove == encode(want)
	}
}
