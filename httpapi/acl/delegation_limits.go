package acl

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// limits holds all that must allow a request besides the policies of the token itself.
type limits struct {
	rules    []*inlineRules
	ceilings []Ceiling
}

// Ceiling is the ACL of a creator from which a token derives its rights.
type Ceiling struct {
	ACL *ACL
	// OfCreator reports that its templates use the identity of ForCreator, and not that of For.
	OfCreator bool
	// OnlyDenies makes the ceiling allow everything but the paths that it denies.
	OnlyDenies bool
}

// Limit returns an ACL that allows only what own, each set of rules and each ceiling allow. All
// parts must be compiled for the same anyCase.
func Limit(own *ACL, rules []token.RuleSet, ceilings []Ceiling, anyCase int) *ACL {
	a := *own
	a.limits = &limits{ceilings: ceilings}
	for _, set := range rules {
		compiled := compileInline(set, anyCase)
		a.limits.rules = append(a.limits.rules, compiled)
		a.upperCase = a.upperCase || compiled.hasUpperCase()
		a.hasDeny = a.hasDeny || len(set.Deny) > 0
	}
	for _, c := range ceilings {
		a.readsGroups = a.readsGroups || c.ACL.readsGroups
		a.hasDeny = a.hasDeny || c.ACL.hasDeny
	}
	return &a
}

// RulesFootprint returns the estimated memory of the compiled form of inline rules.
func RulesFootprint(rules []token.RuleSet) (n int) {
	for _, set := range rules {
		n += compiledRuleBytes*(len(set.Allow)+len(set.Deny)+len(selfRules)) + footprint.Lists(set.Allow, set.Deny)
	}
	return n
}

// ForCreator returns a with the values of id in the templates of the ceilings with OfCreator.
func (a *ACL) ForCreator(id Identity) *ACL {
	bound := *a
	bound.creator = id
	return &bound
}

// ceiling returns the ACL of one ceiling with its identity.
func (a *ACL) ceiling(i int) ACL {
	c := a.limits.ceilings[i]
	bound := *c.ACL
	bound.identity = a.identity
	bound.mounts = a.mounts
	bound.namespaceEnd = a.namespaceEnd
	bound.onlyDenies = c.OnlyDenies
	if c.OfCreator {
		bound.identity = a.creator
	}
	return bound
}

// limitDecision reduces d, the decision of the token's own policies, to what all limits allow.
func (a *ACL) limitDecision(d Decision, r *Request) Decision {
	if a.inlineDeniesName(r.Path, r.Op == List) {
		return Decision{RefusedByLimits: d.Allowed}
	}
	allowed, sudo := d.Allowed, d.Sudo
	for _, rules := range a.limits.rules {
		one := rules.allowed(r)
		allowed, sudo = allowed && one.Allowed, sudo && one.Sudo
	}
	for i := range a.limits.ceilings {
		c := a.ceiling(i)
		one := c.ownDecision(r)
		allowed, sudo = allowed && one.Allowed, sudo && one.Sudo
	}
	return Decision{Allowed: allowed, Sudo: sudo, RefusedByLimits: d.Allowed && !allowed}
}

// limitsGrant reports whether all limits grant c on path, in the sense of ACL.Grants.
func (a *ACL) limitsGrant(c policy.Capability, path string) bool {
	if c == policy.List && !strings.HasSuffix(path, "/") {
		path += "/"
	}
	if a.inlineDeniesName(path, c == policy.List) {
		return false
	}
	for _, rules := range a.limits.rules {
		if !rules.grants(c, path) {
			return false
		}
	}
	return !a.anyCeiling(func(ceiling *ACL) bool { return !ceiling.Grants(c, path) })
}

// limitsGrantBelow reports whether each limit leaves some right below prefix.
func (a *ACL) limitsGrantBelow(prefix string) bool {
	return !slices.ContainsFunc(a.limits.rules, func(rules *inlineRules) bool { return !rules.grantsBelow(prefix) }) &&
		!a.anyCeiling(func(ceiling *ACL) bool { return !ceiling.GrantsBelow(prefix) })
}

func (a *ACL) anyCeiling(match func(*ACL) bool) bool {
	for i := range a.limits.ceilings {
		if c := a.ceiling(i); match(&c) {
			return true
		}
	}
	return false
}

// ownPermission returns the permission of the token's own policies on path. The root policy has
// every capability. The result is empty if no rule matches, or if the rule denies.
func (a *ACL) ownPermission(path string, list bool) permission {
	if a.root {
		return permission{bits: everyCapability}
	}
	if p := a.permissionFor(path, list); p != nil && p.bits&policy.Deny == 0 {
		return *p
	}
	return permission{}
}

// permissionWithinLimits returns the token's own permission with the capabilities that all limits leave.
func (a *ACL) permissionWithinLimits(path string, list bool) *permission {
	p := a.ownPermission(path, list)
	if a.inlineDeniesName(path, list) {
		p.bits = 0
	}
	for _, rules := range a.limits.rules {
		p.bits &= rules.bitsOn(path, list)
	}
	for i := range a.limits.ceilings {
		c := a.ceiling(i)
		p.bits &= c.ownPermission(path, list).bits
	}
	return &p
}

// unlikelyText completes a wildcard to a path that no other pattern names.
const unlikelyText = "\x00"

// resultantWithinLimits is Resultant for an ACL with limits. It has the patterns of the policies and of
// all limits, each with the capabilities that remain there.
func (a *ACL) resultantWithinLimits() (exact, prefixes map[string]any) {
	exact, prefixes = a.ownResultant()
	if a.root {
		prefixes[""] = nil
	}
	a.anyCeiling(func(c *ACL) bool {
		moreExact, morePrefixes := c.ownResultant()
		maps.Copy(exact, moreExact)
		maps.Copy(prefixes, morePrefixes)
		return false
	})
	for _, rules := range a.limits.rules {
		for _, r := range slices.Concat(rules.allow, rules.deny) {
			if r.exact {
				exact[r.text] = nil
			} else if r.prefixOnly {
				prefixes[r.text] = nil
			}
		}
	}
	for path := range exact { // order: fills a map
		exact[path] = a.permissionWithinLimits(path, false).resultant()
	}
	for prefix := range prefixes { // order: fills a map
		prefixes[prefix] = a.permissionWithinLimits(prefix+unlikelyText, false).resultant()
	}
	return exact, prefixes
}
