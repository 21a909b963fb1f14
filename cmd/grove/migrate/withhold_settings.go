package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// The settings whose changes can be judged. A run that withholds grants applies no other change.
var (
	harmlessSettings = []string{
		"description", "display_name", "listing_visibility", "type", "request_timeout", "connection_timeout",
		"audit_non_hmac_request_keys", "audit_non_hmac_response_keys", "local_secret_ids",
	}
	tightIfSet   = []string{"token_no_default_policy", "bind_secret_id", "deny_null_bind", "starttls"}
	tightIfUnset = []string{"renewable", "orphan", "insecure_tls", "user_lockout_disable", slashesField}
	// capName matches the limits for which 0 means none, and limitName also those for which it means a default.
	capName   = lazyregexp.New(`max_ttl$|num_uses$|^secret_id_ttl$`)
	limitName = lazyregexp.New(`ttl$|num_uses$|period$|^user_lockout_threshold$`)
	// admittingName matches the settings that decide who may log in. Without a value they admit everybody,
	// except for addingLists, which admit nothing, and replacingSettings, which admit other clients.
	admittingName     = lazyregexp.New(`(^|_)bound_|^allowed_|^certificate$|^jwt_validation_pubkeys$`)
	addingLists       = []string{"allowed_policies_glob", "allowed_entity_aliases", "allowed_redirect_uris"}
	replacingSettings = []string{"bound_audiences", "bound_claims_type", "certificate", "jwt_validation_pubkeys"}
)

// withholdSettings returns the settings of a role, user or configuration without the grants that present lacks.
func (m *migration) withholdSettings(path string, old, present object) (object, error) {
	_, issuesTokens := old["token_no_default_policy"]
	if !m.withholds() || present == nil && issuesTokens { // requirePolicies and checkNewIssuer decide about these
		return old, nil
	}
	want, granted := maps.Clone(old), present
	for _, key := range m.changedSettings(old, present) {
		value, otherClients := tighterSetting(key, present, old)
		if otherClients && !strings.HasSuffix(path, "/config") { // a configuration has no say in the grants of roles
			granted = nil
			continue
		}
		if (key == "token_ttl" || key == "ttl") && present.integer(key) == 0 && old.integer(key) > 0 {
			if ttl, err := m.defaultTTL(path); err != nil {
				return nil, err
			} else if old.integer(key) <= ttl {
				continue
			}
		}
		if !sameSetting(value, old[key]) {
			want[key] = value
			m.reportWithheld(path)
		}
	}
	if !isUnset(present["allowed_policies"]) && isUnset(old["allowed_policies"]) {
		want["allowed_policies"] = present["allowed_policies"]
		m.reportWithheld(path)
	}
	return want, m.withholdPolicies(path, want, granted, present)
}

// checkNewIssuer stops a new object that issues tokens, if an earlier run has copied holders. Its tokens may
// belong to an existing entity, which would get rights without the denies of the policy that is not copied.
func (m *migration) checkNewIssuer(old object) error {
	if _, issuesTokens := old["token_no_default_policy"]; !issuesTokens || !m.withholdsNewObjects() {
		return nil
	}
	return m.refuseNewIssuer()
}

// withholdsNewObjects reports whether the run withholds grants, and is not the first copy.
func (m *migration) withholdsNewObjects() bool { return m.withholds() && m.hasCopiedHolders() }

func (m *migration) refuseNewIssuer() error {
	return &objectError{kind: Restriction, text: fmt.Sprintf("The policy %q is not copied, so these new objects, "+
		"which issue credentials, are withheld. %s", m.ownText(), checkOwnText)}
}

// changedSettings returns the settings that a copy would change in present, except for lists of policies.
// It leaves out a restriction that Grove does not show, which either tightens or stops the object.
func (m *migration) changedSettings(old, present object) []string {
	if present == nil {
		return nil
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(old)), maps.Keys(writableFields(present)))
	return slices.DeleteFunc(sortedSet(keys), func(key string) bool {
		omitted := m.oldIsGrove || slices.Contains(omittedFields, key) || slices.Contains(deprecatedFields, key)
		return key == "value" || slices.Contains(policyLists, key) || sameSetting(old[key], present[key]) ||
			!omitted && (!old.has(key) || !present.has(key) && restrictingName.MatchString(key))
	})
}

// tighterSetting returns the value of old if it is known to be harmless or to tighten that of present, or
// else a value that allows no more than present. otherClients reports that old admits clients instead of
// the present ones.
func tighterSetting(key string, present, old object) (value any, otherClients bool) {
	before, after := present[key], old[key]
	if before == nil {
		before = emptyLike(after)
	}
	switch n := old.integer(key); {
	case slices.Contains(harmlessSettings, key),
		slices.Contains(tightIfSet, key) && old.flag(key),
		slices.Contains(tightIfUnset, key) && !old.flag(key),
		limitName.MatchString(key) && n > 0 && n < present.integer(key),
		capName.MatchString(key) && n > 0 && isUnset(before),
		key == "bound_claims_type" && after == "string":
		return after, false
	case strings.HasPrefix(key, "disallowed_policies"):
		if both := sortedSet(slices.Concat(old.texts(key), present.texts(key))); len(both) > len(old.texts(key)) {
			return asList(both), false
		}
		return after, false
	case !admittingName.MatchString(key):
		return before, false
	}
	adds := slices.Contains(addingLists, key)
	common := slices.DeleteFunc(old.texts(key), func(v string) bool { return !slices.Contains(present.texts(key), v) })
	switch {
	case len(common) > 0 || adds && key != "allowed_policies_glob":
		return asList(common), false
	case adds || isUnset(after): // an empty list of globs would allow the policies of the caller
		return before, false
	case isUnset(before) && !slices.Contains(replacingSettings, key):
		return after, false
	}
	return before, true
}

// defaultTTL returns the seconds that a token of the role at path lives in Grove if the role sets none.
func (m *migration) defaultTTL(path string) (int64, error) {
	for _, method := range m.methods {
		if strings.HasPrefix(path, method.path) {
			tuning, err := m.read(m.New, "sys/"+method.path+"tune", nil)
			return tuning.integer("default_lease_ttl"), err
		}
	}
	return 0, nil
}

// withholdChanges takes the changes of the named fields back from want, unless they are known to tighten.
func (m *migration) withholdChanges(path string, want, present object, keys ...string) {
	for _, key := range want.only(keys...).differences(present.only(keys...)) {
		if value, _ := tighterSetting(key, present, want); !sameSetting(value, want[key]) && m.withholds() {
			want[key] = value
			m.reportWithheld(path)
		}
	}
}
