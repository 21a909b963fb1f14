package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// checkServing refuses the requests of clients unless the cluster is the primary.
func (p *pipeline) checkServing() error {
	if p.route != nil && p.route.InAnyRole {
		return nil
	}
	return p.rq.Node.CheckServing(p.rq.Ctx)
}

var errStandbyNeedsRoot = apierror.New(http.StatusForbidden, "permission denied: only a root token operates a standby, "+
	"because its policies and groups are out of date; see `grove operator generate-root`")

// checkStandbyOperator confines the other tokens of a standby to the routes for monitoring. A root token that the
// primary may have revoked can also give the standby the keys with which it finds that out.
func checkStandbyOperator(rq *request.Context, rt *request.Route) error {
	switch {
	case rt == nil || !rt.InAnyRole || rt.Has(request.WithoutQuorum) && rt.Enters(request.ByPolicy) || rq.Node.IsPrimary():
		return nil
	case !rq.CallerIsRoot():
		return errStandbyNeedsRoot
	case rq.CallerMayBeRevoked() && rt.Path != request.FollowPath:
		return request.ErrRootMayBeRevoked
	}
	return nil
}
