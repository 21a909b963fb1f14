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
	deciding := a.ruleFor(path, list)
	if !deciding.isDeny() {
		bound.mounts = nil // another policy may have made an exception to the deny of a name
	}
	own := bound.ruleFor(path, list)
	if own.permission == nil {
		return DecidingRule{}, false
	}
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
	return strangerValue
}

// strangerValue differs from the text that stands for a wildcard in an example, so that a deny on one's own
// name does not cover the names of all others.
const strangerValue = unlikelyText + unlikelyText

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
