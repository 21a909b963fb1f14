package acl

import (
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// ExternalPrefix starts the paths that describe resources outside Grove.
const ExternalPrefix = "app/"

// Grants reports whether the rules grant c on path for a request whose parameters Grove does not see.
// A rule with conditions on parameters or wrapping grants nothing, because they cannot be checked.
//
// Many servers ignore a trailing slash, so "app/x" and "app/x/" are two spellings of one external
// path. A rule that explicitly denies the other spelling therefore always wins. If the glob that
// grants path also matches the other spelling, the rule that decides the other spelling must grant c
// as well.
func (a *ACL) Grants(c policy.Capability, path string) bool {
	path = a.ruled(path)
	if a.limits != nil && !a.limitsGrant(c, path) {
		return false
	}
	if a.root {
		return true
	}
	if c == policy.List && !strings.HasSuffix(path, "/") {
		path += "/"
	}
	rule := a.ruleFor(path, c == policy.List)
	if !rule.grantsAlways(c) {
		return false
	}
	if !strings.HasPrefix(path, ExternalPrefix) {
		return true
	}
	other, hasSlash := strings.CutSuffix(path, "/")
	if !hasSlash {
		other += "/"
	}
	otherRule := a.ruleFor(other, false)
	if otherRule.deniesExplicitly(other) {
		return false
	}
	segments := rule.globSegments()
	if segments == 0 {
		return true // without a glob, the pattern matches only this spelling
	}
	if hasSlash && segments > strings.Count(path, "/") {
		return true // the glob follows the slash, so the pattern needs that slash
	}
	return otherRule.grantsAlways(c)
}

// deniesExplicitly reports whether p, which must match path, is a deny that names exactly this path.
// A glob names a path only if its "*" matches the empty string: "app/x*" names "app/x", but not
// "app/xy". For the other paths of a glob, narrower rules may make exceptions.
func (p *pattern) deniesExplicitly(path string) bool {
	if p.permission == nil || p.bits&policy.Deny == 0 {
		return false
	}
	if !p.glob {
		return true
	}
	lastSegment := func(s string) string { return s[strings.LastIndexByte(s, '/')+1:] }
	sameDepth := strings.Count(p.text, "/") == strings.Count(path, "/")
	return sameDepth && lastSegment(p.text) == lastSegment(path)
}

// HasUpperCase reports whether a rule that may match an external path has an upper-case letter. It
// may also be true for other rules.
func (a *ACL) HasUpperCase() bool {
	if a.upperCase {
		return true
	}
	if a.limits != nil && a.anyCeiling((*ACL).HasUpperCase) {
		return true
	}
	var buffer [expansionBytes]byte
	for _, l := range a.layers {
		for i := range l.templates {
			t := &l.templates[i]
			if !strings.HasPrefix(t.prefix, ExternalPrefix) && !strings.HasPrefix(ExternalPrefix, t.prefix) {
				continue
			}
			if text, _ := t.expand(buffer[:], a.identity); mayHaveUpperCase(text) {
				return true
			}
		}
	}
	return false
}

// grantsAlways reports whether p grants c without conditions on parameters or wrapping. p may be nil.
func (p *permission) grantsAlways(c policy.Capability) bool {
	if p == nil || p.bits&policy.Deny != 0 {
		return false
	}
	return p.bits&c != 0 && !p.conditional()
}

func (p *permission) conditional() bool {
	return p.minWrapTTL > 0 || p.maxWrapTTL > 0 || p.constrainsParameters()
}

// globSegments returns the number of segments of a pattern that ends with "*", and 0 for others.
func (p *pattern) globSegments() int {
	if !p.glob {
		return 0
	}
	return strings.Count(p.text, "/") + 1
}
