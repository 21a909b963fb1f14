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
// Many servers ignore a trailing slash. If one glob covers an external path both with and without
// the slash, a narrower rule for the other spelling must therefore grant c as well.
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
	segments := globSegments(p.pattern)
	if segments == 0 || !strings.HasPrefix(path, ExternalPrefix) {
		return true
	}
	other, hasSlash := strings.CutSuffix(path, "/")
	if !hasSlash {
		other += "/"
	} else if segments > strings.Count(path, "/") {
		return true // the slash is part of the pattern
	}
	return a.permissionFor(other, false).grantsAlways(c)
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
