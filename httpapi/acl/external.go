package acl

import (
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// ExternalPrefix starts the paths that describe resources outside Grove.
const ExternalPrefix = "app/"

// Grants reports whether the rules grant c on path for a request that Grove does not see. A rule
// with conditions on parameters or wrapping grants nothing, because they cannot be checked.
//
// Many servers ignore a trailing slash. An explicit deny of the other spelling of an external path
// therefore always wins. If one glob covers both spellings, a narrower rule for the other one must
// grant c as well.
func (a *ACL) Grants(c policy.Capability, path string) bool {
	if a.root {
		return true
	}
	if c == policy.List && !strings.HasSuffix(path, "/") {
		path += "/"
	}
	p := a.permissionFor(path, c == policy.List)
	if !p.grantsAlways(c) {
		return false
	}
	if !strings.HasPrefix(path, ExternalPrefix) {
		return true
	}
	other, hasSlash := strings.CutSuffix(path, "/")
	if !hasSlash {
		other += "/"
	}
	otherRule := a.permissionFor(other, false)
	if otherRule.deniesExplicitly(other) {
		return false
	}
	segments := globSegments(p.pattern)
	if segments == 0 || hasSlash && segments > strings.Count(path, "/") {
		return true // the pattern matches only this spelling
	}
	return otherRule.grantsAlways(c)
}

// deniesExplicitly reports whether p, which matches path, is a deny that names it. A glob names
// only the path for which its "*" stands for nothing: narrower rules make exceptions to the rest.
func (p *permission) deniesExplicitly(path string) bool {
	if p == nil || p.bits&policy.Deny == 0 {
		return false
	}
	literal, glob := strings.CutSuffix(p.pattern, "*")
	lastSegment := func(s string) string { return s[strings.LastIndexByte(s, '/')+1:] }
	return !glob || strings.Count(literal, "/") == strings.Count(path, "/") && lastSegment(literal) == lastSegment(path)
}

// HasUpperCase reports whether the path of a rule has an upper-case letter.
func (a *ACL) HasUpperCase() bool { return a.upperCase }

func (p *permission) grantsAlways(c policy.Capability) bool {
	return p != nil && p.bits&c != 0 && p.bits&policy.Deny == 0 && !p.conditional()
}

func (p *permission) conditional() bool {
	return p.minWrapTTL > 0 || p.maxWrapTTL > 0 || len(p.allowed)+len(p.denied)+len(p.required) > 0
}

// globSegments returns the number of segments of a pattern that ends with "*", and 0 for others.
func globSegments(pattern string) int {
	if !strings.HasSuffix(pattern, "*") {
		return 0
	}
	return strings.Count(pattern, "/") + 1
}
