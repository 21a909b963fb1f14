package policyusage

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// narrow removes unused capabilities, and keeps every pattern with its conditions. The same pattern therefore
// decides about each request as before, whichever policies a token has besides. conditional has the rules
// with conditions of all policies.
func narrow(p *policy.Policy, used []policy.Capability, conditional []policy.Rule) (rules []policy.Rule) {
	const writing = policy.Create | policy.Update // the repetition of a write needs the other one
	for i, r := range p.Rules {
		keep := used[i] | restrictingCapabilities(&r, conditional)
		if used[i]&writing != 0 {
			keep |= writing
		}
		r.Capabilities &= keep
		// An inactive template has no effect, and a write would activate it.
		if !r.IsTemplate() || p.TemplatesActive() || r.Capabilities == policy.Deny {
			rules = append(rules, r)
		}
	}
	return rules
}

// restrictingCapabilities returns the capabilities whose removal from r could allow a request.
func restrictingCapabilities(r *policy.Rule, conditional []policy.Rule) policy.Capability {
	keep, isPattern := policy.Deny, r.Glob || r.Segments || r.IsTemplate()
	if isPattern { // a list passes over a pattern without the capability, and gets the sudo of a broader one
		keep |= policy.List
	}
	// Conditions restrict a request that needs no grant only if the rule grants it; see acl.ACL.Forbids.
	switch {
	case !slices.ContainsFunc(conditional, func(other policy.Rule) bool { return mayMerge(r, &other) }):
	case mayOverlap(r, &policy.Rule{Path: "sys/grove/", Glob: true}):
		keep |= everything &^ policy.Sudo
	case isPattern || strings.Contains(r.Path, "/metadata"):
		keep |= reading
	}
	return keep
}

func isConditional(r *policy.Rule) bool {
	return r.MinWrappingTTL > 0 || r.MaxWrappingTTL > 0 ||
		len(r.AllowedParameters)+len(r.DeniedParameters)+len(r.RequiredParameters) > 0
}

// mayMerge reports whether two rules may have the same pattern, and so share their conditions.
func mayMerge(a, b *policy.Rule) bool {
	return a.Glob == b.Glob && (strings.EqualFold(a.Path, b.Path) || (a.IsTemplate() || b.IsTemplate()) && mayOverlap(a, b))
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
