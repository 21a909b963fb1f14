package request

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
)

// Limits must not keep anybody from ending credentials, so such requests are exempt from some gates.
// A wrapping token is stored and outlives its request, so making one is never exempt. The decisions
// here read the pattern of a route, which has no names that a client chooses.

// revocations and lockings are parts of the patterns of the routes whose updates do that.
var (
	revocations = []string{"/revoke", "/offboard", "/report-leak"}
	lockings    = []string{"sys/grove/locks/", OwnPrefix + "locks/", "sys/grove/incidents/{name}"}
)

func (rt *Route) hasAnyOf(parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(rt.Path, part) })
}

// revokes reports whether the request revokes tokens or leases.
func (rq *Context) revokes(rt *Route) bool {
	switch {
	case rt == nil || rq.Mount != nil:
		return false
	case rq.Op == acl.Delete:
		return strings.HasPrefix(rt.Path, "sys/auth/") || strings.HasPrefix(rt.Path, "sys/mounts/")
	}
	return rq.Op == acl.Update && rt.hasAnyOf(revocations)
}

// EndsCredentials reports whether the request revokes, destroys or locks credentials. rt may be nil.
func (rq *Context) EndsCredentials(rt *Route) bool {
	switch {
	case rt == nil:
		return false
	case rq.Mount != nil:
		return rt.EndsCredentials
	}
	return rq.revokes(rt) || rq.Op == acl.Update && rt.hasAnyOf(lockings)
}

// OnlyRemovesAccess reports whether the request is harmless if it runs late. Disabling a mount also deletes data,
// and releasing an incident returns access. rt may be nil.
func (rq *Context) OnlyRemovesAccess(rt *Route) bool {
	if !rq.removesAccess(rt) {
		return false
	}
	disables := rq.Mount == nil && rq.Op == acl.Delete
	return !disables && !strings.HasSuffix(rt.Path, "/release")
}

// renewsCaller reports whether the request renews its own token.
func (g Gatekeeper) renewsCaller(rt *Route) bool {
	rq := g.rq
	switch data := rq.Input.Data; rt.Path {
	case "auth/token/renew":
		return data["token"] == string(rq.Input.Token)
	case "auth/token/renew-accessor":
		return data["accessor"] == string(rq.Caller.Accessor)
	}
	return rt.Path == "auth/token/renew-self"
}

// isFree reports whether the request passes with an empty budget. For writes it anticipates
// fsm.CostOf, which decides.
func (g Gatekeeper) isFree(rt *Route) bool {
	rq := g.rq
	if rt == nil || rq.Wrapper().WrapsResponse() && !rq.Outcome.wrapping.paid {
		return false
	}
	op := rt.Ops[rq.Op]
	return op.Free || op.Write && (rq.revokes(rt) || g.renewsCaller(rt))
}
