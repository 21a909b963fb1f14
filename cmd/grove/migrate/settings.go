package migrate

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

var (
	// descriptiveFields only describe a role or a configuration.
	descriptiveFields = []string{"name", "key", "status", "token_reviewer_jwt_set", "secret_key_set"}
	// omittedFields are those that Vault shows only while they have a value.
	omittedFields = []string{"token_bound_cidrs", "token_bind_certificate", "token_num_uses", "audience", "value", "external_id"}
	// deprecatedFields have a twin with the prefix token_, which they also set.
	deprecatedFields = []string{"policies", "ttl", "max_ttl", "explicit_max_ttl", "period", "bound_cidrs", "num_uses"}
)

// copyEntry copies a listed role or user. A new one also gets the fields of initial.
func (m *migration) copyEntry(path string, initial object) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	return m.copySettings(path, old, present, initial)
}

// copySettings copies an object whose read has the fields of its write.
func (m *migration) copySettings(path string, old, present, initial object) (outcome, error) {
	settings, err := m.withholdSettings(path, writableFields(old), present)
	if err != nil {
		return 0, err
	}
	if onlyDisallows(path, old) {
		initial = allowOthers
	}
	want, err := m.rehearseSettings(path, settings, initial)
	if err != nil {
		return 0, err
	}
	unknown := unknownFields(settings, want.has)
	if restrictions := slices.DeleteFunc(slices.Clone(unknown),
		func(key string) bool { return !restrictingName.MatchString(key) }); len(restrictions) > 0 {
		return 0, unenforceable(restrictions)
	}
	for _, key := range unknown {
		m.note(path, "Grove does not have the setting "+key+". Check whether you rely on it.")
	}
	if err := m.requirePolicies(path, old); err != nil {
		return 0, err
	}
	m.checkValues(path, settings, want)
	gain := m.checkLoginGain(path, settings, present)
	settings = settings.pick(slices.Collect(maps.Keys(want))...)
	if present == nil {
		if err := cmp.Or(m.checkDeletedPolicies(old), m.checkNewIssuer(old), gain); err != nil {
			return 0, err
		}
		body := withOneTwin(settings).asWrite(nil)
		maps.Copy(body, initial)
		return created, m.writeCopy(compare(path, want, nil), writeRoute(path, settings), body)
	}
	// A setting that only Grove has is left alone, because it may restrict something.
	for key := range writableFields(present) {
		if !settings.has(key) &&
			(m.oldIsGrove || slices.Contains(omittedFields, key) || slices.Contains(deprecatedFields, key)) {
			settings[key] = want[key]
		}
	}
	m.checkValues(path, settings.pick("local_secret_ids"), present) // it cannot be changed
	keys := slices.Collect(maps.Keys(settings.without("local_secret_ids")))
	body := withOneTwin(settings.pick(keys...)).asWrite(present)
	if onlyDisallows(path, old) {
		maps.Copy(body, allowOthers)
	}
	c := compare(path, want.only(keys...), present.only(keys...))
	if gain != nil && len(c.want.differences(c.present)) > 0 && m.authorOf(c) == byOldServer {
		return 0, gain
	}
	return m.copyCompared(c, writeRoute(path, settings), body)
}

// allowOthers makes Grove accept a role for which onlyDisallows holds, so that the copy keeps its meaning.
var allowOthers = object{"allow_all_other_policies": true}

// onlyDisallows reports whether o is a token role with disallowed policies and no allowed ones.
func onlyDisallows(path string, o object) bool {
	hasList := func(name string) bool { return !isUnset(o[name]) || !isUnset(o[name+"_glob"]) }
	return strings.HasPrefix(path, tokenRoleFolder) && hasList("disallowed_policies") && !hasList("allowed_policies")
}

// writableFields drops the fields of a read that only describe the object.
func writableFields(o object) object {
	w := o.without(descriptiveFields...)
	if w["callback_mode"] == "client" { // OpenBao's default is Grove's only mode
		delete(w, "callback_mode")
	}
	return w
}

// withOneTwin keeps one of each deprecated field and its twin. Only a write of the former sets both.
func withOneTwin(settings object) object {
	w := maps.Clone(settings)
	for _, key := range deprecatedFields {
		switch twin := "token_" + key; {
		case !w.has(twin):
		case !isUnset(w[key]) && (isUnset(w[twin]) || sameSetting(w[key], w[twin]) || sameSet(key, w[key], w[twin])):
			delete(w, twin)
		default:
			delete(w, key)
		}
	}
	return w
}

// rehearsalKey is a public key whose private key was never kept.
const rehearsalKey = `-----BEGIN PUBLIC KEY-----
MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE5gbT9DYdK8jRlgqr+B+1xKLTcVt9
mhrmZC+kt8VQnar+47j3geYbmCVHrqTX87D88eDxDzyCpSc50AMx2ZcSSg==
-----END PUBLIC KEY-----
`

// rehearseSettings returns how Grove shows an object with these settings. It replaces those that a
// login method would check at another server, which only the cluster may be able to reach.
func (m *migration) rehearseSettings(path string, settings, initial object) (object, error) {
	if _, isPlugin := m.pluginAt(path); isPlugin { // see copyPluginObject
		return settings, nil
	}
	body, replaced := withOneTwin(settings).asWrite(nil), object{}
	maps.Copy(body, initial)
	if body.has("jwks_url") || body.has("oidc_discovery_url") {
		replaced = settings.only("jwks_url", "jwks_ca_pem", "oidc_discovery_url", "oidc_discovery_ca_pem",
			"jwt_validation_pubkeys")
		body = body.without(slices.Collect(maps.Keys(replaced))...)
		body["jwt_validation_pubkeys"] = []string{rehearsalKey}
	}
	if body.has("organization") && isUnset(body["organization_id"]) {
		replaced["organization_id"], body["organization_id"] = nil, 1
	}
	shown, err := m.rehearse(path, path, body)
	if shown != nil {
		maps.Copy(shown, replaced)
	}
	return shown, err
}
