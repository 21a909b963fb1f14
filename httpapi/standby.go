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

// checkStandbyOperator confines the other tokens of a standby to the routes for monitoring.
func checkStandbyOperator(rq *request.Context, rt *request.Route) error {
	if rt == nil || !rt.InAnyRole || rq.CallerIsRoot() ||
		rt.Has(request.WithoutQuorum) && rt.Enters(request.ByPolicy) || rq.Node.IsPrimary() {
		return nil
	}
	return errStandbyNeedsRoot
}
