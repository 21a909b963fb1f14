package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/tokengrove/grove/fsm/policy"
)

// unenforcedKeys maps the keys by which a stanza demands an approval or a second factor to advice
// on what to use in Grove instead. Parse accepts these keys, because earlier releases have stored
// them.
var unenforcedKeys = map[string]string{
	"control_group": "move the rule into a policy of its own, and offer that for approval with `grove access offer`",
	"mfa_methods":   "demand the second factor at the login with identity/mfa/login-enforcement",
}

// IgnoredRestrictions returns the sorted keys by which a policy restricts its rules in Vault's
// enterprise edition, and which have no effect in Grove.
func IgnoredRestrictions(text string) (keys []string) {
	p, err := Parse("", text)
	if err != nil {
		return nil
	}
	for i, item := range stanzas(text) {
		if p.Rules[i].Capabilities == policy.Deny {
			continue
		}
		for _, key := range ignoredStanzaKeys {
			if hasValue(item, key) {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// CheckRestrictions returns an error for the first rule of p that would grant without the approval or the
// second factor that it demands.
func CheckRestrictions(p *policy.Policy) error {
	// Most texts need no second parsing. An escape sequence can spell a key.
	if !strings.Contains(p.Text, "control_group") && !strings.Contains(p.Text, "mfa_methods") &&
		!strings.Contains(p.Text, `\`) {
		return nil
	}
	items := stanzas(p.Text)
	for i := range min(len(items), len(p.Rules)) {
		if err := checkRestrictions(items[i], &p.Rules[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkRestrictions is CheckRestrictions for the stanza of one rule.
func checkRestrictions(item *ast.ObjectItem, r *policy.Rule) error {
	for _, key := range ignoredStanzaKeys {
		if instead := unenforcedKeys[key]; instead != "" && r.Capabilities != policy.Deny && hasValue(item, key) {
			return fmt.Errorf("path %q: Grove cannot enforce %s, so the rule would grant without it: %s",
				shorten(pathOf(item)), key, instead)
		}
	}
	return nil
}

// hasValue reports whether a stanza has a key with more than an empty list.
func hasValue(item *ast.ObjectItem, key string) bool {
	body, ok := item.Val.(*ast.ObjectType)
	return ok && slices.ContainsFunc(body.List.Filter(key).Items, func(one *ast.ObjectItem) bool {
		list, isList := one.Val.(*ast.ListType)
		return !isList || len(list.List) > 0
	})
}
