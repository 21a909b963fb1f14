package httpapi

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/sysapi"
)

// admitAtNode is the first stage at every entrance. It refuses a request that belongs at another node or site.
func (p *pipeline) admitAtNode(staleRead bool) error {
	if err := p.checkHealth(staleRead); err != nil {
		return err
	}
	return p.checkServing(staleRead)
}

// admitDecoded repeats the checks of admitAtNode once the request is decoded, because a request that
// accepts a stale read may turn out to be a write. It also decides whether the node first tries a
// local answer.
func (p *pipeline) admitDecoded() error {
	rq, rt := p.rq, p.route
	local := rq.AcceptsLocalAnswer()
	acceptsOldState := local || asksForStaleRead(rq)
	if !acceptsOldState || p.operatesCluster() {
		return nil
	}
	if rt == nil {
		rt = mountview.FindRoute(rq)
	}
	mayAnswerLocally := local && isLocalOperation(rq, rt) && !chargedByCommand(rq, rt)
	if mayAnswerLocally && p.beginLocalAnswer() {
		return nil
	}
	stale := mayBeStale(rq, rt)
	if err := p.checkHealth(stale); err != nil {
		return err
	}
	return checkPrimary(rq, stale)
}

// operatesCluster reports whether the route is one that a node serves in any role and in any health.
func (p *pipeline) operatesCluster() bool { return p.route != nil && p.route.InAnyRole }

// readmitAtNode checks again after a wait that the cluster still serves clients.
func (p *pipeline) readmitAtNode() error {
	return p.checkServing(asksForStaleRead(p.rq) || p.rq.State.Local)
}

var errTooManyComparisons = apierror.New(http.StatusForbidden, fmt.Sprintf("permission denied: the values that the "+
	"policies list for this path, times the values of the request, exceed the limit of %d in a namespace; each %d bytes "+
	"count as a value, and a number as %d: list or send fewer", acl.MaxComparisons, acl.BytesPerValue, acl.ValuesPerNumber))

// admitCaller passes the request through the gates. If done is true, the request ends here with the
// result err, which is nil for a success.
func (p *pipeline) admitCaller(rt *request.Route) (done bool, err error) {
	rq := p.rq
	err = rq.Gatekeeper().AdmitCaller(rt, p)
	switch {
	case err == nil:
		err = checkStandbyOperator(rq, rt)
		return err != nil, err
	case rq.Tokens().RevokesUnadoptedCaller(rt): // a revocation never needs the old server
		if err := p.audit.recordRequest(nil); err != nil {
			return true, err
		}
		return true, rq.Node.Adopter.BarCaller(rq, err)
	case rq.Auth.RefusedBy == request.PolicyGate && rq.Auth.Decision.TooManyComparisons:
		err = errTooManyComparisons
	}
	// A denial can cost the caller a use, so an abandoned request must not get one.
	return true, cmp.Or(p.checkAbandoned(rt), sysapi.WrappingTokenError(rq, rt, err))
}
