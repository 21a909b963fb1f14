// Package quotaapi serves sys/quotas, and counts requests against the rate limit quotas.
//
// Contract: the definitions of quotas are replicated, and the counts of rate limits are not. Each
// node counts in memory and tells the others, so no request needs a log entry. A rate limit never
// refuses a permitted revocation, or a permitted request below sys/quotas.
package quotaapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/request"
)

var quotaFeature = request.Feature{Name: "quotas", Plural: true, Since: fsm.QuotaVersion}

// basePath starts the paths of all routes.
const basePath = "sys/quotas/"

// Routes returns the routes below sys/quotas.
func Routes() []request.Route { return slices.Concat(configRoutes(), rateRoutes(), countRoutes()) }

// propose replicates a change of quotas. It waits for the local replica, so that the change holds
// for the client's next request to this node, even if that passes no read barrier.
func propose(rq *request.Context, c fsm.Command) error {
	r, err := rq.Propose(c)
	if err == nil && rq.Node.WaitIndex(rq.Ctx, r.Index) != nil {
		rq.Node.Log.Warn("a change of quotas is committed, but this node has not applied it yet", "path", rq.Path)
	}
	return err
}
