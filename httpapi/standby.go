package httpapi

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// checkServing refuses the requests of clients unless the cluster is the primary.
func (p *pipeline) checkServing(staleRead bool) error {
	if p.operatesCluster() {
		return nil
	}
	return checkPrimary(p.rq, staleRead && p.router.withinStaleAge())
}

// slowRequest is the duration from which a request may have waited through an interruption of its cluster.
const slowRequest = time.Second

// confirmServing turns the success of a slow request into an error if the cluster has stopped serving
// meanwhile. A write could otherwise be acknowledged long after the promotion of a standby that lacks
// it. Streams make this check themselves.
func (p *pipeline) confirmServing(rs *wire.Response, err error) (*wire.Response, error) {
	streams := rs != nil && rs.Stream != nil
	if err != nil || streams || time.Since(p.begin) < slowRequest {
		return rs, err
	}
	switch err := p.readmitAtNode(); {
	case err == nil:
		return rs, nil
	case p.rq.Outcome.Decided:
		return nil, fsm.Errorf(fsm.OutcomeUnknown, "the primary may lack this write, so check it there: %v", err)
	default:
		return nil, err
	}
}

// mayBeStale reports whether a decoded request is a read that the client accepts from an old replica. rt may be nil.
func mayBeStale(rq *request.Context, rt *request.Route) bool {
	if !asksForStaleRead(rq) || !rt.Reads(rq.Op) {
		return false
	}
	if rq.Input.WrapTTL != 0 || rt.Enters(request.Login) { // both make a token
		return false
	}
	return rt == nil || !rt.Ops[rq.Op].IgnoresStale
}

// checkPrimary returns an error unless the cluster is the primary, like Node.CheckServing. Unless the
// request is a stale read, it first waits for a leader.
func checkPrimary(rq *request.Context, stale bool) error {
	if rq.Node.Archive == nil || stale {
		return rq.Node.CheckServing(rq.Ctx)
	}
	return apierror.AsUnavailable(rq.Node.Archive.AdmitRequest(rq.Ctx))
}

var errStandbyNeedsRoot = apierror.New(http.StatusForbidden, "permission denied: only a root token operates a standby, "+
	"because its policies and groups are out of date; see `grove operator generate-root`")

// checkStandbyOperator guards the routes that operate a cluster while it does not serve clients. The
// tokens of such a cluster are out of date, so ordinary tokens may only monitor it. The other routes
// need a root token that no successor of the cluster has revoked.
func checkStandbyOperator(rq *request.Context, rt *request.Route) error {
	if rt == nil || !rt.InAnyRole || rq.Node.Archive == nil {
		return nil
	}
	if rt.Has(request.WithoutQuorum) && (rt.Enters(request.ByPolicy) || rq.Node.IsPrimary()) {
		return nil
	}
	switch stopped := checkPrimary(rq, mayBeStale(rq, rt)); {
	case stopped == nil || !rq.Node.Archives():
		return stopped
	case rq.Node.IsPrimary() && !rq.Gatekeeper().CallerIsEmergencyRoot():
		return stopped
	case !rq.CallerIsRoot():
		return errStandbyNeedsRoot
	case rq.Input.WrapTTL > 0:
		return apierror.BadRequest("a cluster that does not serve wraps no response: send the request without a wrap TTL")
	case rt.Path == request.FollowPath:
		return nil // ConfirmRoot may need the keys that this request brings
	}
	return rq.Gatekeeper().ConfirmRoot()
}
