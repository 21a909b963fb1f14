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
	granted := slices.Clone(p.Rules)
	for i := range granted {
		if r := &granted[i]; r.Capabilities != policy.Deny && !limitsRouteWithoutGrant(r) {
			r.Capabilities = used[i] | r.Capabilities&policy.List // list is decided below
		}
	}
	all := slices.Concat(granted, others)
	for i, r := range granted {
		var below policy.Capability // of the rules that r hides or restricts
		for j := range all {
			if j != i && mayHide(&r, &all[j]) {
				below |= all[j].Capabilities &^ policy.Deny
			}
		}
		// A list passes over the rules that lack the capability, and would get the sudo or the wrapping of another.
		if below&policy.List == 0 && !limitsRouteWithoutGrant(&r) {
			r.Capabilities &= used[i] | policy.Deny
		}
		switch {
		case r.IsTemplate() && !p.TemplatesActive() && r.Capabilities != policy.Deny: // a write would activate it
		case r.Capabilities != 0 || below != 0:
			rules = append(rules, r)
		}
	}
	return rules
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
