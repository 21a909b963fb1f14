package quotaapi

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// revocations are parts of the patterns of the routes whose updates end or lock credentials.
var revocations = []string{"/revoke", "/offboard", "/report-leak", "sys/grove/locks/", request.OwnPrefix + "locks/"}

// NeverLimited reports whether a permitted request is exempt from rate limits, whatever their
// configuration says: it manages quotas, or it ends or locks credentials. rt may be nil.
//
// The decision reads the pattern of the route, which has no names that a client chooses.
func NeverLimited(rq *request.Context, rt *request.Route) bool {
	switch {
	case rt == nil:
		return false
	case rq.Mount != nil:
		return rq.Mount.Entry.Auth() && strings.HasSuffix(rt.Path, "/destroy") // a secret ID
	case strings.HasPrefix(rt.Path, basePath):
		return true
	case rq.Op == acl.Delete:
		return strings.HasPrefix(rt.Path, "sys/auth/") || strings.HasPrefix(rt.Path, "sys/mounts/")
	case rq.Op == acl.Update:
		return slices.ContainsFunc(revocations, func(part string) bool { return strings.Contains(rt.Path, part) })
	}
	return false
}
