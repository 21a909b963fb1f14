package request

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
)

// Action is what a request asks for, as policies and handlers see it. The pipeline derives it from
// Input. Its methods tell whether the request takes access away. No limit may keep a client from
// taking access away, so those requests are exempt from some gates. The wrapping of their responses
// is never exempt, because it stores a wrapping token.
type Action struct {
	Op     acl.Operation
	Path   string        // canonical form of Input.Path, used by policies and audit devices
	Fields engine.Values // Input.Data and the path variables, decoded for the operation
	Mount  *Mount        // nil unless the request uses a mounted engine
}

// An update revokes or locks credentials if the pattern of its route contains one of these texts. Unlike
// the path, the pattern has no names that a client chooses.
var (
	revocations = []string{"/revoke", "/offboard", "/report-leak"}
	lockings    = []string{"sys/grove/locks/", OwnPrefix + "locks/", "sys/grove/incidents/{name}"}
)

func (rt *Route) hasAnyOf(parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(rt.Path, part) })
}

// revokes reports whether the request revokes tokens or leases.
func (a *Action) revokes(rt *Route) bool {
	switch {
	case rt == nil || a.Mount != nil:
		return false
	case a.Op == acl.Delete:
		return strings.HasPrefix(rt.Path, "sys/auth/") || strings.HasPrefix(rt.Path, "sys/mounts/")
	}
	return a.Op == acl.Update && rt.hasAnyOf(revocations)
}

// EndsCredentials reports whether the request revokes, destroys or locks credentials. rt may be nil.
func (a *Action) EndsCredentials(rt *Route) bool {
	switch {
	case rt == nil:
		return false
	case a.Mount != nil:
		return rt.EndsCredentials
	}
	return a.revokes(rt) || a.locks(rt)
}

// locks reports whether the request locks credentials at a route of the table.
func (a *Action) locks(rt *Route) bool { return a.Op == acl.Update && rt.hasAnyOf(lockings) }

// OnlyRemovesAccess reports whether the request does nothing but take access away, and is therefore
// harmless if it runs late. It is false for disabling a mount, which also deletes data, and for
// releasing an incident, which gives access back. rt may be nil.
func (a *Action) OnlyRemovesAccess(rt *Route) bool {
	if !a.removesAccess(rt) {
		return false
	}
	disables := a.Mount == nil && a.Op == acl.Delete
	return !disables && !strings.HasSuffix(rt.Path, "/release")
}

// removesAccess reports whether the request ends credentials or locks a namespace. A caller from
// above a locked namespace may send these requests into it, because having to unlock it first would
// let a thief back in. rt may be nil.
func (a *Action) removesAccess(rt *Route) bool {
	if rt == nil {
		return false
	}
	return a.EndsCredentials(rt) || strings.HasPrefix(rt.Path, "sys/namespaces/api-lock/lock")
}

// RevokesCaller reports whether the request is a revoke-self. rt may be nil.
func (a *Action) RevokesCaller(rt *Route) bool {
	return rt != nil && !rt.Reads(a.Op) && rt.Path == TokenMount+"revoke-self"
}
