package acl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// NameDenyVersion is the cluster version from which all nodes apply the deny of a secret's name to the
// sections of KV version 2.
const NameDenyVersion = 11

// CheckInlineDeny refuses a deny that names a secret of KV version 2 as `grove kv` does, without
// data/ after the mount. Below NameDenyVersion, the secret would stay readable at some nodes. pattern
// is a result of ParseDeny.
func CheckInlineDeny(api API, pattern string) error {
	mount := api.MountOf(pattern)
	if l := (&linter{api: api}); mount.KVVersion == 2 && l.lacksSection(parseShape(pattern), &mount) {
		return fmt.Errorf("servers of the previous release would ignore it, because %[1]s has KV version 2: "+
			"deny %[1]s+/%.100[2]s instead, or finish the upgrade of all servers",
			mount.Path, pattern[len(mount.Path):])
	}
	return nil
}

// ReviewInline returns the warnings about the inline rules that match one of paths, or about all of
// them if paths is empty. It skips the checks of priorities and parameters, which inline rules do
// not have.
func ReviewInline(api API, set token.RuleSet, paths ...string) (warnings []string) {
	var p policy.Policy
	if len(set.Allow) == 0 {
		p.Rules = append(p.Rules, policy.Rule{Glob: true, Capabilities: everyCapability})
	}
	first := len(p.Rules)
	for _, text := range set.Allow {
		if r, err := parseAllow(text); err == nil {
			p.Rules = append(p.Rules, r)
		}
	}
	for _, text := range set.Deny {
		if r, err := parsePattern(text); err == nil {
			r.Capabilities = policy.Deny
			p.Rules = append(p.Rules, r)
		}
	}
	l := &linter{api: api, policies: []policy.Policy{p}}
	for i := first; i < len(p.Rules); i++ {
		r := newLintedRule("", &p.Rules[i])
		matches := func(path string) bool { return parseShape(path).within(r.shape) }
		if len(paths) > 0 && !slices.ContainsFunc(paths, matches) {
			continue
		}
		if why := cmp.Or(l.kvProblem(r), l.openRouteProblem(r), l.routeProblem(r)); why != "" {
			warnings = append(warnings, fmt.Sprintf("the inline rule for %q %s", r.written, why))
		}
	}
	return warnings
}
