package httpapi

import (
	"cmp"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var errTooManyReports = apierror.New(http.StatusTooManyRequests, "too many reports from this address: try again later")

// openEntrance describes an entrance that needs neither a token nor credentials.
type openEntrance struct {
	// tooMany, if not nil, is the error for an address that exceeds the rate of logins. If it is nil,
	// the rate is not checked.
	tooMany error
	// slots returns the limiter in which requests run. If it is nil they are never queued, so that
	// load balancers reach an overloaded node.
	slots     func(*limits) *limit.Concurrency
	barrier   bool
	unaudited bool
}

var openEntrances = map[request.Entrance]openEntrance{
	// Another node may have served the first request of the login.
	request.LoginStep:       {tooMany: errTooManyLogins, slots: loginSlots, barrier: true},
	request.Report:          {tooMany: errTooManyReports, slots: quickLoginSlots},
	request.ByOptionalToken: {slots: requestSlots, barrier: true},
	request.Schema:          {slots: requestSlots, barrier: true, unaudited: true},
	request.Public:          {},
	request.Status:          {unaudited: true},
}

// applicationEntrance is for the applications of the OpenID Connect provider. It has no rate for an
// address, because an application redeems the codes of all its users from one.
var applicationEntrance = openEntrance{slots: publicPathSlots, barrier: true}

func publicPathSlots(l *limits) *limit.Concurrency { return l.publicPathSlots }
func requestSlots(l *limits) *limit.Concurrency    { return l.requestSlots }
func loginSlots(l *limits) *limit.Concurrency      { return l.loginSlots }
func quickLoginSlots(l *limits) *limit.Concurrency { return l.quickLoginSlots }

// serveOpen serves a request at an open entrance.
func (p *pipeline) serveOpen(e openEntrance) (*wire.Response, error) {
	rq := p.rq
	if e.tooMany != nil {
		if !p.router.limits.loginRates.Allow(p.route.Path, rq.Input.HTTP.RemoteAddr, rq.Node.SteadyNow()) {
			return nil, e.tooMany
		}
		rq.Input.Token = ""
		rq.Auth.Decision.Allowed = true
	}
	op, err := p.route.Resolve(rq)
	if err != nil {
		return nil, err
	}
	if e.slots != nil {
		if err := p.acquireSlot(e.slots(&p.router.limits)); err != nil {
			return nil, err
		}
	}
	if rs, ok := p.answerOpenLocally(op); ok {
		return p.audit.recordResponse(rs, nil)
	}
	if e.barrier {
		err = p.barrier()
	}
	if err == nil {
		err = p.admitOpen()
	}
	switch {
	case err != nil && e.unaudited && !rq.Outcome.RateLimited:
		return nil, err
	case err != nil:
		return p.audit.recordResponse(nil, err)
	case e.unaudited:
		if err := p.checkAbandoned(p.route); err != nil {
			return nil, err
		}
		return op.Run(rq)
	}
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if err := p.checkAbandoned(p.route); err != nil {
		return p.audit.recordResponse(nil, err)
	}
	return p.audit.recordResponse(op.Run(rq))
}

// answerOpenLocally returns the local answer to a request, if it has one.
func (p *pipeline) answerOpenLocally(op request.Operation) (rs *wire.Response, ok bool) {
	if !p.rq.State.Local {
		return nil, false
	}
	p.retries = true
	err := p.admitOpen()
	if err == nil {
		rs, err = op.Run(p.rq)
	}
	p.rq.Auth.RefusedBy = request.NoGate // a refusal does not count yet
	return rs, err == nil
}

// admitOpen admits the token of a request if the route takes one, and a stranger otherwise.
func (p *pipeline) admitOpen() error {
	rq := p.rq
	if rq.Input.Token != "" && p.route.Entrance.TakesOptionalToken() {
		err := rq.Gatekeeper().AdmitCaller(p.route, p)
		rq.Auth.Decision.Allowed = err == nil
		return err
	}
	return p.admitStranger()
}

// admitStranger passes the gates of a request without a caller.
func (p *pipeline) admitStranger() error {
	rq := p.rq
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		rq.State.AuditTable = v.Audit()
	})
	if !p.route.Enters(request.Status) { // a status route reads no data of a team
		if err := rq.Pacer().AwaitStrangerTurn(); err != nil {
			return err
		}
	}
	return rq.Gatekeeper().AdmitRequest(rq.Gatekeeper().StrangerAdmission(p))
}

// servePublicPath serves a public path of an engine. Such requests have their own slots, so they do
// not delay logins or requests with a token.
func (p *pipeline) servePublicPath() (*wire.Response, error) {
	if err := p.acquireSlot(p.router.limits.publicPathSlots); err != nil {
		return nil, err
	}
	return p.audit.recordResponse(p.handlePublicPath())
}

// handlePublicPath runs the handler of a public path once, after a read barrier.
func (p *pipeline) handlePublicPath() (*wire.Response, error) {
	rq := p.rq
	if !rq.State.BarrierPassed {
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
	}
	rt := mountview.FindRoute(rq)
	if !rt.Enters(request.Public) {
		return nil, apierror.ErrMissingToken // the mount is gone
	}
	p.audit.route = rt
	rq.Auth.Decision.Allowed = true
	op, err := p.resolve(rt)
	if err := cmp.Or(p.admitStranger(), err); err != nil {
		return nil, err
	}
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if err := p.checkAbandoned(rt); err != nil {
		return nil, err
	}
	p.leaveSlotFor(rt)
	return op.Run(rq)
}
