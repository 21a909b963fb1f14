package acl

import (
	"slices"

	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/tokengrove/grove/fsm/policy"
)

// IgnoredRestrictions returns the sorted keys by which a policy restricts its rules in Vault's
// enterprise edition, and which have no effect in Grove.
func IgnoredRestrictions(text string) (keys []string) {
	p, err := Parse("", text)
	if err != nil {
		return nil
	}
	for i, item := range stanzas(text) {
		body, ok := item.Val.(*ast.ObjectType)
		if !ok || p.Rules[i].Capabilities == policy.Deny {
			continue
		}
		for _, key := range ignoredStanzaKeys {
			if len(body.List.Filter(key).Items) > 0 {
				keys = append(keys, key)
			}
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
