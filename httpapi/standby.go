package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
)

// checkServing refuses the requests of clients unless the cluster is the primary.
func (p *pipeline) checkServing() error {
	if p.route != nil && p.route.InAnyRole {
		return nil
	}
	return checkPrimary(p.rq, asksForStaleRead(p.rq) && p.router.withinStaleAge())
}

// checkDecoded repeats checkServing for a request that asks for a stale read, and has turned out to be a write.
func (p *pipeline) checkDecoded() error {
	rq, rt := p.rq, p.route
	if !asksForStaleRead(rq) || rt != nil && rt.InAnyRole {
		return nil
	} else if rt == nil {
		rt = mountview.FindRoute(rq)
	}
	return checkPrimary(rq, mayBeStale(rq, rt))
}

// mayBeStale reports whether a decoded request is a read that the client accepts from an old replica. rt may be nil.
func mayBeStale(rq *request.Context, rt *request.Route) bool {
	return asksForStaleRead(rq) && rt.Reads(rq.Op) && rq.Input.WrapTTL == 0 && !rt.Enters(request.Login) &&
		(rt == nil || !rt.Ops[rq.Op].IgnoresStale)
}

// checkPrimary is Node.CheckServing. Only a stale read does not wait for a leader first.
func checkPrimary(rq *request.Context, stale bool) error {
	if rq.Node.Archive == nil || stale {
		return rq.Node.CheckServing(rq.Ctx)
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
	switch stopped := checkPrimary(rq, mayBeStale(rq, rt)); {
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
