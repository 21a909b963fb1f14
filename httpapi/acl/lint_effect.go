package acl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// maxLintWork bounds the comparisons of one linter, in segments and bytes of patterns. It is enough
// for some hundred rules with "+" among thousands of others.
const maxLintWork = 4 << 20

const tooLargeWarning = "there are too many rules to compare all of them: a rule without effect may be missed"

// linter finds the rules that cannot have the effect that their author evidently wants, given the
// other rules of the same token and the routes of the server.
type linter struct {
	api      API // may be nil
	policies []policy.Policy
	work     int

	// These are built on first use.
	rules  []*lintedRule
	acl    *ACL
	shapes map[string]shape // of routes
}

// lintedRule is a rule with fixed values in its template.
type lintedRule struct {
	policy.Rule
	shape
	written string // the pattern for messages
	policy  string
}

func newLintedRule(policyName string, r *policy.Rule) *lintedRule {
	fixed := withSomeValues(*r)
	return &lintedRule{
		Rule: fixed, shape: parseShape(PatternText(&fixed)), written: shorten(PatternText(r)), policy: policyName,
	}
}

func (r *lintedRule) denies() bool { return r.Capabilities&policy.Deny != 0 }

// literalStart returns the text before the first wildcard.
func (r *lintedRule) literalStart() string {
	if i := slices.Index(r.segments, "+"); i >= 0 {
		return strings.Join(append(r.segments[:i:i], ""), "/")
	}
	return r.Path
}

// spend counts work, and reports whether it is within the bound.
func (l *linter) spend(work int) bool {
	l.work += work
	return !l.exhausted()
}

func (l *linter) exhausted() bool { return l.work > maxLintWork }

// review returns the warnings about one rule of a policy.
func (l *linter) review(policyName string, rule *policy.Rule) (warnings []string) {
	if warning := reviewRule(rule); warning != "" {
		return []string{warning}
	}
	if !l.spend(len(rule.Path) / 8) {
		return nil
	}
	r := newLintedRule(policyName, rule)
	problems := l.parameterProblems(r)
	if why := cmp.Or(l.kvProblem(r), l.openRouteProblem(r), l.priorityProblem(r), l.routeProblem(r),
		l.partialRootProblem(r)); why != "" {
		problems = []string{why}
	}
	for _, why := range problems {
		warnings = append(warnings, fmt.Sprintf("path %q %s", r.written, why))
	}
	return warnings
}

// allRules returns the rules of all policies, as far as maxLintWork permits.
func (l *linter) allRules() []*lintedRule {
	if l.rules == nil {
		for i := range l.policies {
			for j := range l.policies[i].Rules {
				if r := &l.policies[i].Rules[j]; l.spend(len(r.Path) / 8) {
					l.rules = append(l.rules, newLintedRule(l.policies[i].Name, r))
				}
			}
		}
	}
	return l.rules
}

// compiled returns the ACL of all rules, without their conditions.
func (l *linter) compiled() *ACL {
	if l.acl == nil {
		var all policy.Policy
		for _, r := range l.allRules() {
			all.Rules = append(all.Rules, policy.Rule{
				Path: r.Path, Glob: r.Glob, Segments: r.Segments, Capabilities: r.Capabilities,
			})
		}
		l.acl = Compile([]policy.Policy{all})
	}
	return l.acl
}

// decidingRule returns the merged rule that decides about an example path. Its permission is never
// nil.
func (l *linter) decidingRule(path string) match {
	rights := l.compiled()
	var m match
	if l.spend(len(path) + len(l.rules)*(1+len(path)/64)/8) {
		m = rights.ruleFor(path, false)
	}
	if m.permission == nil {
		m.permission = &permission{}
	}
	return m
}

// priorityProblem reports a rule that a grant of higher priority defeats. For a deny, that is an
// overlapping grant, unless the grant lies wholly within the deny and so is a deliberate exception.
// For a grant, it is a wider grant that wins on all its paths. Only a pattern with "+" can lose
// against a wider one.
func (l *linter) priorityProblem(r *lintedRule) string {
	if !r.Segments {
		return ""
	}
	for _, other := range l.allRules() {
		if !l.spend(1 + min(len(r.Path), len(other.Path))/8) {
			break
		}
		hasWildcard := other.Glob || other.Segments
		if other.denies() || !hasWildcard {
			continue
		}
		common, overlaps := r.intersect(other.shape)
		if !overlaps || other.within(r.shape) {
			continue
		}
		if !r.denies() && !r.isNarrowerGrantThan(other) {
			continue
		}
		if m := l.decidingRule(common.example()); !m.grants() || m.text != other.Path || m.glob != other.Glob {
			continue
		}
		winner := fmt.Sprintf("%q", other.written)
		if other.policy != r.policy {
			winner += fmt.Sprintf(" in the policy %q", shorten(other.policy))
		}
		effect := "never decides"
		if r.denies() {
			effect = fmt.Sprintf("does not deny %q", shorten(common.example()))
		}
		return fmt.Sprintf("%s, because the rule for %s has priority: write a rule for each value of the first +",
			effect, winner)
	}
	return ""
}

// isNarrowerGrantThan reports whether r is meant to treat a part of the paths of other differently.
// The capability list does not count, because a rule of any priority can grant it.
func (r *lintedRule) isNarrowerGrantThan(other *lintedRule) bool {
	if !r.within(other.shape) || r.Capabilities == policy.List {
		return false
	}
	capabilitiesDiffer := r.Capabilities&^policy.List != other.Capabilities&^policy.List
	return capabilitiesDiffer || r.restrictsParameters()
}

// openRouteProblem reports a deny of a route that needs no token, so that no policy applies to it.
func (l *linter) openRouteProblem(r *lintedRule) string {
	if !r.denies() {
		return ""
	}
	routes := l.reachedRoutes(r)
	covers := func(rt reachedRoute) bool {
		return parseShape(r.example()).within(rt.shape) || parseShape(r.Path).within(rt.shape)
	}
	if slices.ContainsFunc(routes, covers) &&
		!slices.ContainsFunc(routes, func(rt reachedRoute) bool { return !rt.IgnoresPolicies }) {
		return "denies nothing: this route needs no token, so no policy applies to it"
	}
	return ""
}

// reachedRoute is a route with its whole pattern.
type reachedRoute struct {
	*Route
	shape
}

// reachedRoutes returns the routes that r may match. It returns none unless r stays within one mount,
// because a later mount may add others.
func (l *linter) reachedRoutes(r *lintedRule) []reachedRoute {
	if l.api == nil {
		return nil
	}
	mount := l.api.MountOf(r.literalStart())
	switch {
	case mount.Path == "":
		return nil
	case mount.Routes == nil:
		return l.matchingRoutes(r.shape, "", l.api.Routes())
	}
	return l.matchingRoutes(r.shape, mount.Path, mount.Routes)
}

// matchingRoutes returns the routes below a prefix that share a path with s. It returns none once
// the linter has exceeded maxLintWork.
func (l *linter) matchingRoutes(s shape, prefix string, routes []Route) (found []reachedRoute) {
	if !l.spend(len(routes) * (1 + len(prefix)/8)) {
		return nil
	}
	if l.shapes == nil {
		l.shapes = map[string]shape{}
	}
	for i := range routes {
		pattern := prefix + routes[i].Pattern
		route, known := l.shapes[pattern]
		if !known {
			route = parseShape(pattern)
			l.shapes[pattern] = route
			l.spend(len(pattern))
		}
		if _, ok := s.intersect(route); ok {
			found = append(found, reachedRoute{&routes[i], route})
		}
	}
	return found
}

// ReviewPaths returns the warnings about those rules of a token's policies that match one of paths.
// It compares the rules of all policies with each other.
func ReviewPaths(api API, id Identity, ps []policy.Policy, paths ...string) (warnings []string) {
	l := &linter{api: api, policies: ps}
	for i := range ps {
		for j := range ps[i].Rules {
			alone := Compile(
				[]policy.Policy{{Name: ps[i].Name, Rules: ps[i].Rules[j : j+1], Templates: ps[i].Templates}}).For(id)
			if len(warnings) >= maxWarnings ||
				!slices.ContainsFunc(paths, func(path string) bool { return alone.permissionFor(path, true) != nil }) {
				continue
			}
			for _, warning := range l.review(ps[i].Name, &ps[i].Rules[j]) {
				warnings = append(warnings, fmt.Sprintf("policy %q, %s", shorten(ps[i].Name), warning))
			}
		}
	}
	if l.exhausted() {
		warnings = append(warnings, tooLargeWarning)
	}
	return warnings
}
