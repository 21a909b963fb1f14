package httpapi

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// checkRoute describes sys/grove/authorize to the decoder. The route is not in the table: it needs
// no policy, charges only an allowed check, and gateways call it with any method.
var checkRoute = request.Route{Path: policycheck.Route, Entrance: request.Check, Scoped: true}

// isGatewayPath reports whether a URL path is that of a gateway's check.
func isGatewayPath(path string) bool { return strings.HasPrefix(path, "/v1/"+policycheck.Route+"/") }

// checkHandler returns the handler that serves and times authorization checks.
func (ro *router) checkHandler(metrics *metric.Registry) http.HandlerFunc {
	timer, gateways := metrics.RouteTimer(policycheck.Route), new(gatewayapi.Cache)
	return func(w http.ResponseWriter, r *http.Request) {
		begin := time.Now()
		p := ro.newPipeline(w, r, nil)
		rq := p.rq
		defer p.recycle()
		ro.running.enter(&p.running, rq, &checkRoute, begin)
		defer ro.running.leave(&p.running)
		defer rq.Pacer().Finish()
		defer rq.Memory().Release()
		check := gatewayapi.NewCheck(rq, gateways)
		p.audit.check = check
		p.startTiming(begin)
		rs, err := p.serveCheck(check)
		rs, err = p.confirmServing(p.awaitLocalWrite(rs, err))
		check.SetHeaders(w.Header(), err)
		p.deliverAndObserve(w, rs, err, timer)
	}
}

// serveCheck runs the stages of an authorization check. The request of a gateway is not decoded,
// because its method, query, body and most of its headers come from the gateway's client.
func (p *pipeline) serveCheck(check *gatewayapi.Check) (*wire.Response, error) {
	local := p.rq.AcceptsLocalAnswer()
	if err := p.admitAtNode(local); err != nil {
		return nil, err
	}
	if !check.FromGateway() {
		if err := p.decodeRequest(&checkRoute); err != nil {
			return nil, err
		}
		if err := check.ReadFields(); err != nil {
			return nil, err
		}
		if err := checkNamedNamespace(p.rq, check.NamedNamespace()); err != nil {
			return nil, err
		}
	}
	if err := p.acquireSlot(p.router.limits.requestSlots); err != nil {
		return nil, err
	}
	defer p.LeaveSlot()
	if check.HasMistypedKey() && p.router.isRecent() {
		return p.audit.recordResponse(nil, check.RefuseMistypedKey(p))
	}
	if local {
		// The age of the replica is checked only now, because reading the body and waiting for the
		// slot may have taken long.
		p.beginLocalAnswer()
	}
	for range maxAttempts {
		if rs, err := p.attemptCheck(check); !errors.Is(err, apierror.ErrStale) {
			return p.audit.recordResponse(rs, err)
		}
	}
	return p.audit.recordResponse(nil, errTooManyAttempts)
}

func (p *pipeline) attemptCheck(check *gatewayapi.Check) (*wire.Response, error) {
	if !p.allowsLocally(check) {
		if err := p.barrier(); err != nil {
			return nil, err
		}
		if err := p.decideInTurn(check); err != nil {
			return nil, err
		}
	}
	p.audit.changesNothing = !check.MayCharge()
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if err := p.checkAbandoned(&checkRoute); err != nil {
		return nil, err
	}
	if err := check.Charge(); err != nil {
		return nil, err
	}
	return check.Response(), nil
}

// allowsLocally decides the check on the local replica, if the request may have a local answer. It
// reports whether the check is allowed and charges nothing. It discards any other decision.
func (p *pipeline) allowsLocally(check *gatewayapi.Check) bool {
	rq := p.rq
	if !rq.State.Local {
		return false
	}
	p.retries = true
	if p.decideInTurn(check) == nil && rq.Auth.Decision.Allowed && !check.MayCharge() {
		return true
	}
	check.Discard()
	return false
}

// decideInTurn decides the check. If a large token then has to wait for its turn, it decides again
// after the wait.
func (p *pipeline) decideInTurn(check *gatewayapi.Check) error {
	if err := check.Decide(p); err != nil {
		return err
	}
	if waited, err := p.rq.Pacer().AwaitCostlyTurn(&checkRoute); !waited {
		return err
	}
	return check.Decide(p)
}
