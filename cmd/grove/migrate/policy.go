package migrate

import (
	"regexp"
	"slices"
	"strings"
)

const (
	policyFolder = "sys/policies/acl/"
	aliasPrefix  = "identity.entity.aliases."
)

var aliasTemplate = regexp.MustCompile(regexp.QuoteMeta(aliasPrefix) + `[^.\s}]+`)

func (m *migration) copyPolicies() error {
	paths, err := m.list(policyFolder)
	paths = slices.DeleteFunc(paths, func(path string) bool { return path == policyFolder+"root" || path == policyFolder+"response-wrapping" })
	m.copyEach(Policies, paths, func(path string) (outcome, error) {
		old, present, err := m.readBoth(path)
		if old == nil || err != nil {
			return unchanged, err
		}
		if !isUnset(old["expiration"]) {
			return 0, conflict("the policy expires, which Grove's policies cannot: write it yourself if it may stay")
		}
		if old.flag("allow_slashes_in_identity_templates") || old.flag("allow_wildcards_in_identity_templates") {
			m.note(path, "The policy allows slashes or wildcards in the values of its templates. This setting does not come along.")
		}
		return m.writeIfDifferent(path, object{"policy": m.rewriteAccessors(path, old.text("policy"))}, present)
	})
	return err
}

// rewriteAccessors replaces the mount accessors in the templates of a policy with Grove's.
func (m *migration) rewriteAccessors(path, text string) string {
	return aliasTemplate.ReplaceAllStringFunc(text, func(template string) string {
		accessor, comesAlong := m.accessors[strings.TrimPrefix(template, aliasPrefix)]
		if !comesAlong {
			m.note(path, "A template names the accessor of a login method that does not come along, so its rule matches nothing. Edit the policy, above all if the rule denies.")
		}
		if accessor == "" {
			return template
		}
		return aliasPrefix + accessor
	})
}
