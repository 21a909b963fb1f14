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
	if asksForStaleRead(p.rq) && p.router.withinStaleAge() {
		return p.rq.Node.CheckServing(p.rq.Ctx)
	}
	return checkPrimary(p.rq)
}

// checkPrimary is Node.CheckServing for a request that needs a leader.
func checkPrimary(rq *request.Context) error {
	if rq.Node.Archive == nil {
		return nil
	}
	return apierror.AsUnavailable(rq.Node.Archive.AdmitRequest(rq.Ctx))
}

var errStandbyNeedsRoot = apierror.New(http.StatusForbidden, "permission denied: only a root token operates a standby, "+
	"because its policies and groups are out of date; see `grove operator generate-root`")

// checkStandbyOperator guards the routes that operate a cluster that does not serve. Its tokens are out of date, so
// any of them may only monitor it. The other routes need a root token that no successor has revoked.
func checkStandbyOperator(rq *request.Context, rt *request.Route) error {
	if rt == nil || !rt.InAnyRole || rq.Node.Archive == nil ||
		rt.Has(request.WithoutQuorum) && (rt.Enters(request.ByPolicy) || rq.Node.IsPrimary()) {
		return nil
	}
	switch stopped := checkPrimary(rq); {
	case stopped == nil || !rq.Node.Archives():
		return stopped
	case rq.Node.IsPrimary() && !rq.CallerIsEmergencyRoot():
		return stopped
	case !rq.CallerIsRoot():
		return errStandbyNeedsRoot
	case rt.Path == request.FollowPath:
		return nil // the confirmation can need the keys in this request
	}
	return rq.ConfirmRoot()
}
