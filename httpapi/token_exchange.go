package httpapi

import (
	"cmp"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/oauthapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// serveExchange serves a token exchange. The exchange itself passes no gates; its subrequests do. If
// it is refused, and not by the gates of a subrequest, it passes the gates for a request without a
// token, so that rate limits count it.
func (p *pipeline) serveExchange() (*wire.Response, error) {
	rq := p.rq
	if err := p.acquireSlot(p.router.limits.quickLoginSlots); err != nil {
		return nil, err
	}
	rs, err := oauthapi.Exchange(rq, p.serveSubrequest)
	if apierror.IsRefusal(err) && rq.Auth.RefusedBy == request.NoGate {
		err = cmp.Or(p.admitStranger(), err)
	}
	return p.audit.recordResponse(rs, err)
}

// serveSubrequest implements oauthapi.Subrequest with a pipeline of its own.
func (p *pipeline) serveSubrequest(rt *request.Route, in request.Input) (*wire.Response, *request.Context, error) {
	p.LeaveSlot() // no request waits for a slot while it holds one
	outer := p.rq
	in.HTTP, in.Writer = outer.Input.HTTP, outer.Input.Writer
	inner := p.router.newPipeline(in.Writer, in.HTTP, cmp.Or(rt, p.router.static["/v1/"+in.Path].route))
	rq := inner.rq
	inner.begin = p.begin
	rq.Ctx = outer.Ctx
	rq.Input = in
	rq.Op, rq.Path = acl.Update, in.Path
	rq.State.BarrierPassed = outer.State.BarrierPassed
	defer inner.LeaveSlot()
	defer rq.Pacer().Finish()
	defer rq.Memory().Release()
	rs, err := inner.enter()
	if rq.Caller.TrackUsage {
		inner.countUsage(err)
	}
	o := &outer.Outcome
	outer.Auth.RefusedBy = rq.Auth.RefusedBy
	o.RateLimited = rq.Outcome.RateLimited
	o.RateCounted = o.RateCounted || rq.Outcome.RateCounted
	o.Decided = o.Decided || rq.Outcome.Decided
	o.Index = max(o.Index, rq.Outcome.Index)
	if rq.Idempotency != nil && rq.Idempotency.Replayed {
		in.Writer.Header().Set("Idempotency-Replayed", "true")
	}
	return rs, rq, err
}
