package acl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// CheckInlineDeny refuses a deny that names a secret of KV version 2 as `grove kv` does, without
// data/ after the mount. No request has that path, so the secret would stay readable. pattern is a
// result of ParseDeny.
func CheckInlineDeny(api API, pattern string) error {
	mount := api.MountOf(pattern)
	if l := (&linter{api: api}); mount.KVVersion == 2 && l.lacksSection(parseShape(pattern), &mount) {
		return fmt.Errorf("the path never matches, because %[1]s has KV version 2: deny %[1]s+/%.100[2]s instead",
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
		if r.denies() && deniesSecrets(api, r, p.Rules) {
			continue
		}
		if why := cmp.Or(l.kvProblem(r), l.openRouteProblem(r), l.routeProblem(r)); why != "" {
			warnings = append(warnings, fmt.Sprintf("the inline rule for %q %s", r.written, why))
		}
	}
	return warnings
}

// deniesSecrets reports whether another inline deny covers the secrets that r names without data/.
func deniesSecrets(api API, r *lintedRule, rules []policy.Rule) bool {
	mount := api.MountOf(r.literalStart())
	data := parseShape(mount.Path + KVData + strings.TrimPrefix(r.String(), mount.Path))
	return mount.KVVersion == 2 && slices.ContainsFunc(rules, func(other policy.Rule) bool {
		return other.Capabilities == policy.Deny && data.within(parseShape(PatternText(&other)))
	})
}
