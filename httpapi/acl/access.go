package acl

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/policy"
)

// CapabilitiesOn returns the capabilities that the policies and all limits leave on a path, whatever
// the conditions of the rules are. list selects the rule that decides about a list.
func (a *ACL) CapabilitiesOn(path string, list bool) policy.Capability {
	if a.limits != nil {
		return a.permissionWithinLimits(a.ruled(path), list).bits
	}
	return a.ownPermission(a.ruled(path), list).bits
}

// CeilingHasConditions reports whether a ceiling restricts the parameters or the wrapping of a request.
func (a *ACL) CeilingHasConditions(path string, list bool) bool {
	return a.limits != nil && a.anyCeiling(func(c *ACL) bool {
		p := c.ownPermission(a.ruled(path), list)
		return p.conditional()
	})
}

// DecidingRule is the part that one policy has in a decision.
type DecidingRule struct {
	Pattern      string
	Capabilities policy.Capability
	Conditions   []string // each continues a sentence whose subject is the policy
}

// RuleOf returns the rule of one policy that decides about a path in a, if it has one. alone is the
// ACL of only that policy.
func (a *ACL) RuleOf(alone *ACL, path string, list bool) (DecidingRule, bool) {
	if a.root || alone.root {
		return DecidingRule{Capabilities: everyCapability}, alone.root
	}
	path = a.ruled(path)
	bound := *a
	bound.layers = alone.layers
	own := bound.ruleFor(path, list)
	if own.permission == nil {
		return DecidingRule{}, false
	}
	deciding := a.ruleFor(path, list)
	if list && !own.partOf(&deciding) {
		own = bound.overruledPart(path, &deciding)
	}
	if !own.partOf(&deciding) {
		return DecidingRule{}, false
	}
	return DecidingRule{Pattern: bound.writtenPattern(&own), Capabilities: own.bits, Conditions: own.describeConditions()}, true
}

// overruledPart returns the match of a's own that is part of the deciding one for a list, although another
// rule decides in a alone. A longer prefix of another policy can hide that other rule.
func (a *ACL) overruledPart(folder string, deciding *match) (part match) {
	for _, form := range [2]string{folder, strings.TrimSuffix(folder, "/")} {
		a.wildcardMatches(form, a.appendTemplateMatches(nil, form), func(m match) bool {
			if m.partOf(deciding) {
				part = m
			}
			return part.permission == nil
		})
	}
	return part
}

// writtenPattern returns the pattern of a match, with the selectors if it comes from a template.
func (a *ACL) writtenPattern(m *match) string {
	r := policy.Rule{Path: m.text, Glob: m.glob}
	for _, l := range a.layers {
		for i := range l.templates {
			if t := &l.templates[i]; t.permission == m.permission {
				r.Path = t.written
			}
		}
	}
	return PatternText(&r)
}

func (p *permission) describeConditions() (conditions []string) {
	add := func(text string, names []string) {
		if len(names) > 0 {
			conditions = append(conditions, text+strings.Join(names, ", "))
		}
	}
	if !p.conditional() {
		return nil
	}
	add("has required_parameters: ", p.required)
	add("has allowed_parameters: ", slices.Sorted(maps.Keys(p.allowed)))
	add("has denied_parameters: ", slices.Sorted(maps.Keys(p.denied)))
	if p.minWrapTTL > 0 || p.maxWrapTTL > 0 {
		conditions = append(conditions, "requires a wrapped response")
	}
	return conditions
}

// assumedIdentity has a value for every selector. No path contains the values that it does not list.
type assumedIdentity map[selector.Selector]string

func (id assumedIdentity) Text(s *selector.Selector) string {
	if value, ok := id[*s]; ok {
		return value
	}
	return unlikelyText
}

// ForStranger returns a for an identity that has all values, none of which occurs in a path.
func (a *ACL) ForStranger() *ACL { return a.For(assumedIdentity{}).ForCreator(assumedIdentity{}) }

// ForFittingIdentities returns a for each identity with whose values a granting template matches path.
func (a *ACL) ForFittingIdentities(path string) (bound []*ACL) {
	path = a.ruled(path)
	for _, l := range a.layers {
		for i := range l.templates {
			if t := &l.templates[i]; t.grants() && strings.HasPrefix(path, t.prefix) {
				if id := t.fittingIdentity(path); id != nil {
					bound = append(bound, a.For(id))
				}
			}
		}
	}
	return bound
}

// fittingIdentity reads the values of the selectors from a path. It returns nil if no values make t match.
func (t *template) fittingIdentity(path string) assumedIdentity {
	value := `([^/]+)`
	if t.allowSlashes {
		value = `(.+?)`
	}
	segments := strings.Split(lowerFrom(strings.Join(t.texts, unlikelyText), t.anyCase), "/")
	for i, segment := range segments {
		segments[i] = strings.ReplaceAll(regexp.QuoteMeta(segment), unlikelyText, value)
		if segment == "+" {
			segments[i] = `[^/]*`
		}
	}
	expression := "^" + strings.Join(segments, "/")
	if !t.glob {
		expression += "/?$"
	}
	compiled, err := regexp.Compile(expression)
	if err != nil {
		return nil
	}
	values := compiled.FindStringSubmatch(path)
	if len(values) != 1+len(t.selectors) {
		return nil
	}
	id := assumedIdentity{}
	for i, s := range t.selectors {
		id[s] = values[1+i]
	}
	return id
}

// FindRootGrant returns a path on which a has a right that can amount to root, with the reason, or
// two empty texts. inRoot tells whether a is for requests to the root namespace. methods holds the paths
// of the login methods of that namespace.
func (a *ACL) FindRootGrant(inRoot bool, methods []string) (path, reason string) {
	patterns := a.patterns()
	if a.limits != nil {
		patterns = a.patternsWithLimits()
	}
	patterns = slices.DeleteFunc(patterns, func(p pattern) bool {
		return p.permission != nil && p.bits&(policy.Create|policy.Update) == 0
	})
	if a.root {
		patterns = append(patterns, pattern{glob: true})
	}
	for _, g := range rootGrants {
		if g.rootOnly && !inRoot {
			continue
		}
		for _, written := range g.patternsWith(methods) {
			text, glob := strings.CutSuffix(written, "*")
			route := pattern{text: a.ruled(text), glob: glob}
			for i := range patterns {
				if !mayShareStart(route.text, patterns[i].text) {
					continue
				}
				if path, ok := commonPath(&route, &patterns[i]); ok && a.hasRootGrant(&g, path) {
					return strings.TrimPrefix(path, a.prefix), g.reason
				}
			}
		}
	}
	return "", ""
}

// patternsWith returns the patterns of g with the paths of real login methods. A rule for +/data/* thus
// does not count as one for the roles of a method at auth/data/.
func (g *rootGrant) patternsWith(methods []string) (all []string) {
	for _, written := range g.patterns {
		rest, ofMethod := strings.CutPrefix(written, "auth/+/")
		if !ofMethod {
			all = append(all, written)
			continue
		}
		for _, path := range methods {
			all = append(all, path+rest)
		}
	}
	return all
}

// mayShareStart is false if two patterns differ before their first wildcard. It saves most calls of commonPath.
func mayShareStart(a, b string) bool {
	a, _, _ = strings.Cut(a, "+")
	b, _, _ = strings.Cut(b, "+")
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

func (a *ACL) hasRootGrant(g *rootGrant, ruledPath string) bool {
	p := new(a.ownPermission(ruledPath, false))
	if a.limits != nil {
		p = a.permissionWithinLimits(ruledPath, false)
	}
	lacksSudo := g.sudo && p.bits&policy.Sudo == 0
	limitsPolicies := g.assigns && mayLimitPolicies(p.allowed, p.denied)
	return p.bits&(policy.Create|policy.Update) != 0 && !lacksSudo && !limitsPolicies
}
