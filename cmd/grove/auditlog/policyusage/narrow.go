package policyusage

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// narrow reduces each rule to its used capabilities. Only the most specific rule decides about a path, so
// an unused rule stays, without capabilities, if a broader grant would take its place. No pattern is made more
// specific, because it could then outrank a deny.
func narrow(p *policy.Policy, used []policy.Capability, others []policy.Rule) (rules []policy.Rule) {
	all := slices.Concat(p.Rules, others)
	own := all[:len(p.Rules)]
	for i := range own {
		if !limitsRouteWithoutGrant(&own[i]) {
			own[i].Capabilities &= used[i] | policy.Deny
		}
	}
	// A list passes over the rules that lack the capability, and would get the sudo or the wrapping of another.
	for changed := true; changed; {
		changed = false
		for i := range own {
			if lost := p.Rules[i].Capabilities &^ own[i].Capabilities; lost&hiddenGrants(all, i)&policy.List != 0 {
				own[i].Capabilities, changed = own[i].Capabilities|policy.List, true
			}
		}
	}
	for i, r := range own {
		switch {
		case r.IsTemplate() && !p.TemplatesActive() && r.Capabilities != policy.Deny: // a write would activate it
		case r.Capabilities != 0 || hiddenGrants(all, i) != 0:
			rules = append(rules, r)
		}
	}
	return rules
}

// hiddenGrants returns the capabilities of the rules that rule i may hide or restrict.
func hiddenGrants(rules []policy.Rule, i int) (grants policy.Capability) {
	for j := range rules {
		if more := rules[j].Capabilities &^ (grants | policy.Deny); j != i && more != 0 && mayHide(&rules[i], &rules[j]) {
			grants |= more
		}
	}
	return grants
}

func isConditional(r *policy.Rule) bool {
	return r.MinWrappingTTL > 0 || r.MaxWrappingTTL > 0 ||
		len(r.AllowedParameters)+len(r.DeniedParameters)+len(r.RequiredParameters) > 0
}

// limitsRouteWithoutGrant reports whether r may put conditions on a request that needs no grant of its own.
// Those hold only for the capabilities of the rule; see acl.ACL.Forbids.
func limitsRouteWithoutGrant(r *policy.Rule) bool {
	return isConditional(r) &&
		(mayOverlap(r, &policy.Rule{Path: "sys/", Glob: true}) || strings.Contains(r.Path, "/metadata"))
}

// compoundRoutes maps the routes that respect the rules of another path to that path; see acl.ACL.Withholds.
var compoundRoutes = strings.NewReplacer("/detailed-metadata", "/metadata", "sys/grove/switches/", "sys/grove/")

// mayHide reports whether other could grant more without r.
func mayHide(r, other *policy.Rule) bool {
	if compound := compoundRoutes.Replace(other.Path); compound != other.Path &&
		mayOverlap(r, &policy.Rule{Path: compound, Glob: other.Glob}) {
		return true
	}
	// A longer text before the first wildcard has priority, and a final slash may not count.
	literal := len(other.Path)
	if i := strings.IndexAny(other.Path, "+{"); i >= 0 {
		literal = i
	}
	outranks := !r.IsTemplate() && literal > len(r.Path)+len("/") && !strings.HasPrefix(other.Path, acl.ExternalPrefix)
	return !outranks && mayOverlap(r, other)
}

// mayOverlap reports whether some path may match both rules, in any case and with or without a final slash.
func mayOverlap(a, b *policy.Rule) bool {
	x, xGlob := segmentsOf(a)
	y, yGlob := segmentsOf(b)
	for i := range max(len(x), len(y)) {
		s, t := segmentAt(x, i), segmentAt(y, i)
		switch wild := s == "+" || t == "+"; {
		case xGlob && i == len(x)-1 && (wild || strings.HasPrefix(t, s)),
			yGlob && i == len(y)-1 && (wild || strings.HasPrefix(s, t)):
			return true
		case !wild && s != t:
			return false
		}
	}
	return true
}

// segmentsOf takes a template for a glob that ends at its first selector.
func segmentsOf(r *policy.Rule) (segments []string, glob bool) {
	text, _, isTemplate := strings.Cut(strings.ToLower(r.Path), "{{")
	return strings.Split(text, "/"), r.Glob || isTemplate
}

func segmentAt(segments []string, i int) string {
	if i < len(segments) {
		return segments[i]
	}
	return ""
}
