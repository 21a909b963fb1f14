package quotaapi

import (
	"strings"

	"github.com/tokengrove/grove/httpapi/request"
)

// NeverLimited reports whether a permitted request is exempt from rate limits, whatever their
// configuration says: it manages quotas, or it ends or locks credentials, and it makes no wrapping
// token. rt may be nil.
func NeverLimited(rq *request.Context, rt *request.Route) bool {
	managesQuotas := rt != nil && rq.Mount == nil && strings.HasPrefix(rt.Path, basePath)
	return !rq.Wrapper().WrapsResponse() && (managesQuotas || rq.EndsCredentials(rt))
}
