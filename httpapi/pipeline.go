package httpapi

import (
	"errors"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/sysapi"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxAttempts limits how often a request is evaluated while the state that it depends on changes.
const maxAttempts = 20

var errTooManyAttempts = apierror.New(http.StatusServiceUnavailable, "policies, roles or mounts change faster than this request can be authorized")

// pipeline takes one request from decoding to its response. It holds the state that handlers do not
// see.
type pipeline struct {
	router *router
	rq     *request.Context
	route  *request.Route // nil if the path is not in the route table; a mount may serve it
	audit  auditTrail

	holdsListSlot bool
	costlyRelease func() // nil unless the request has had a turn
	loginRateKey  string // under which the login was counted against its rate limit; "" before
	rateCounted   bool   // a rate limit quota has admitted the request
}

// serve runs a request's stages: decode, limit, authorize and handle, charge, audit.
func (p *pipeline) serve() (*wire.Response, error) {
	rq, rt := p.rq, p.route
	if err := decodeRequest(rq, rt); err != nil {
		return p.refuseEarly(err)
	}
	if err := p.routeDryRun(); err != nil {
		return nil, err
	}
	if err := waitForIndex(rq); err != nil {
		return nil, err
	}
	if rt != nil && rt.ContinuesLogin {
		return p.continueLogin()
	}
	if rt != nil && rt.TakesReport {
		return p.serveReport()
	}
	if rt != nil && rt.Unauthenticated {
		return p.serveUnauthenticated()
	}
	if p.isOAuth() {
		if rs, err := p.authenticateOAuthClient(); rs != nil || err != nil {
			return p.audit.recordResponse(rs, err)
		}
	}
	if p.hasMistypedKey() {
		return p.refuseMistypedKey()
	}

	if rt == nil {
		if err := p.router.kv.Await(rq); err != nil {
			return p.audit.recordResponse(nil, err)
		}
	}

	isLogin := rt == nil && isLoginRequest(rq)
	slots, err := p.acquireSlot(isLogin)
	if err != nil {
		return nil, err
	}
	defer slots.Release()

	switch {
	case isLogin:
		return p.audit.recordResponse(p.login())
	case rq.Input.Token == "":
		return p.audit.recordResponse(p.serveWithoutToken())
	}
	if err := p.prepare(); err != nil {
		return p.audit.recordResponse(nil, err)
	}

	// The first attempt of a write is optimistic and uses the local replica as it is. A stale
	// command, or a refusal that may be caused by lag, is retried after a read barrier.
	for range maxAttempts {
		rs, err := p.authorizeAndHandle()
		if rq.Outcome.RateLimited {
			return p.audit.recordResponse(nil, err)
		}
		if !errors.Is(err, apierror.ErrStale) && !rq.NeedsBarrier(err) {
			if err := p.audit.recordRequest(err); err != nil {
				return nil, err
			}
			if err = chargeIfUncharged(rq, err); !errors.Is(err, apierror.ErrStale) {
				return p.audit.recordResponse(rs, err)
			}
		}
		if err := rq.Barrier(); err != nil {
			return p.audit.recordResponse(nil, err)
		}
		rq.Outcome.Warnings = nil
	}
	return p.audit.recordResponse(nil, errTooManyAttempts)
}

// refuseEarly ends a request that could not be decoded. Only a failed token check is audited.
func (p *pipeline) refuseEarly(err error) (*wire.Response, error) {
	if err == apierror.ErrMissingToken || err == apierror.ErrInvalidToken {
		return p.audit.recordResponse(nil, err)
	}
	return nil, err
}

// prepare parses the Idempotency-Key and passes the read barrier that a linearizable read needs.
func (p *pipeline) prepare() error {
	rq, rt := p.rq, p.route
	if rt == nil {
		rt = mounts.FindRoute(rq)
	}
	if err := parseIdempotencyKey(rq, rt); err != nil {
		return err
	}
	if rq.Input.EphemeralLogin {
		return nil // the login has passed the barrier
	}
	return p.router.passBarrier(rq, rt)
}

// authorizeAndHandle makes one attempt at a request with a token.
func (p *pipeline) authorizeAndHandle() (*wire.Response, error) {
	rq, rt := p.rq, p.route
	if rt == nil {
		if rt = mounts.FindRoute(rq); rt != nil && rt.Login {
			return p.login() // the replica did not have the mount when the request arrived
		}
	}
	p.audit.route = rt
	if rq.Idempotency != nil {
		if rs, done, err := replayResponse(rq, rt); done {
			return rs, err
		}
	}
	if err := rq.Authorize(rt); err != nil {
		return nil, p.limitCaller(rt, sysapi.WrappingTokenError(rq, rt, err))
	}
	if err := p.limitCaller(rt, nil); err != nil {
		return nil, err
	}
	if err := p.awaitCostlyTurn(); err != nil {
		return nil, err
	}
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if rt == nil {
		return nil, mounts.NoRouteError(rq)
	}
	op, err := rt.Resolve(rq)
	if err != nil {
		return nil, err
	}
	return rq.WrapIfRequested(chargeAndRun(rq, op))
}

// serveUnauthenticated serves a route that needs no token.
func (p *pipeline) serveUnauthenticated() (*wire.Response, error) {
	rq := p.rq
	op, err := p.route.Resolve(rq)
	if err != nil {
		return nil, err
	}
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		rq.State.AuditTable = m.Audit()
	})
	if err := p.limitStranger(nil); err != nil {
		return p.audit.recordResponse(nil, err)
	}
	if p.route.NotAudited {
		return op.Run(rq)
	}
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	return p.audit.recordResponse(op.Run(rq))
}

// serveWithoutToken refuses the request, unless it turns out to be a login after a read barrier.
func (p *pipeline) serveWithoutToken() (*wire.Response, error) {
	if p.route == nil {
		if err := p.rq.Barrier(); err != nil {
			return nil, err
		}
		if isLoginRequest(p.rq) {
			return p.login()
		}
	}
	p.rq.Node.Store.View(p.rq.ReadClock)
	return nil, p.limitStranger(sysapi.MissingTokenError(p.rq, p.route))
}

// isLoginRequest reports whether the path is a login path of an auth method. A lagging replica may
// not have the mount yet, so false is final only after a read barrier.
func isLoginRequest(rq *request.Context) bool {
	rt := mounts.FindRoute(rq)
	return rt != nil && rt.Login
}

func (p *pipeline) login() (*wire.Response, error) {
	rs, err := mounts.Login(p.rq, p.attemptLogin)
	if err == nil {
		p.refundLogin(rs)
	}
	return rs, err
}

// attemptLogin makes one attempt at a login.
func (p *pipeline) attemptLogin() (*wire.Response, error) {
	rq := p.rq
	rt := mounts.FindRoute(rq)
	if rt == nil || !rt.Login {
		return nil, apierror.ErrMissingToken
	}
	if err := p.countLogin(); err != nil {
		return nil, err
	}
	p.audit.route = rt
	op, err := rt.Resolve(rq)
	if err := p.limitLogin(err); err != nil {
		return nil, err
	}
	rq.State.AuditTable = rq.Node.AuditTable()
	if err := p.audit.recordRequest(nil); err != nil {
		return nil, err
	}
	if err := mounts.StoreLockoutDefaults(rq); err != nil {
		return nil, err
	}
	return rq.WrapIfRequested(op.Run(rq))
}
