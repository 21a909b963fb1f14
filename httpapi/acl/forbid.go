package acl

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

// Forbids reports whether a rule explicitly refuses r: a policy, an inline rule or a ceiling denies
// the path, or grants the operation under conditions that r does not meet. The mere lack of a grant
// does not count.
func (a *ACL) Forbids(r Request) bool {
	r.Path = a.ruled(r.Path)
	if a.ownForbids(&r) {
		return true
	}
	if a.limits == nil {
		return false
	}
	if a.inlineDeniesName(r.Path, r.Op == List) {
		return true
	}
	path := strings.TrimLeft(r.Path, "/")
	return slices.ContainsFunc(a.limits.rules, func(rules *inlineRules) bool {
		return rules.denies(path, r.Op == List)
	}) ||
		a.anyCeiling(func(c *ACL) bool { return c.ownForbids(&r) })
}

func (a *ACL) ownForbids(r *Request) bool {
	if a.root {
		return false
	}
	p := a.permissionFor(r.Path, r.Op == List)
	if p == nil {
		return false
	}
	if p.bits&policy.Deny != 0 {
		return true
	}
	hasCapability := p.bits&r.Op.bit() != 0
	return hasCapability && !a.ownDecision(r).Allowed // a condition of the rule refuses r
}

// Covers reports whether a rule of a policy or of a ceiling matches the path of r, whatever it grants.
func (a *ACL) Covers(r Request) bool {
	r.Path = a.ruled(r.Path)
	covers := func(one *ACL) bool { return !one.onlyDenies && one.permissionFor(r.Path, r.Op == List) != nil }
	if covers(a) {
		return true
	}
	return a.limits != nil && a.anyCeiling(covers)
}

// Withholds reports whether the rules refuse r as a part of another request that has the same
// effect. Rules that do not match the path of r refuse nothing. Without strict, only a rule that
// forbids r refuses it; see Forbids. With strict, any matching rule of a policy or a ceiling
// refuses r unless r is allowed.
func (a *ACL) Withholds(r Request, strict bool) bool {
	if a.Allowed(r).Allowed {
		return false
	}
	return a.Forbids(r) || (strict && a.Covers(r))
}

// MayDenyBelow reports whether an inline rule may deny a path that starts with prefix.
func (a *ACL) MayDenyBelow(prefix string) bool {
	prefix = a.ruled(prefix)
	return a.limits != nil && slices.ContainsFunc(a.limits.rules, func(rules *inlineRules) bool {
		return slices.ContainsFunc(rules.deny, func(r inlineRule) bool {
			if strings.HasPrefix(r.head, prefix) {
				return true
			}
			return !r.exact && strings.HasPrefix(prefix, r.head) // a wildcard may reach below prefix
		})
	})
}
