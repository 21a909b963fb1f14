package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/mounts"
	"github.com/tokengrove/grove/httpapi/wire"
)

var errTooManyLogins = apierror.New(http.StatusTooManyRequests, "too many logins from this address: try again later")

// countLogin counts a login once against its rate limit.
func (p *pipeline) countLogin() error {
	rq := p.rq
	if p.loginRateKey != "" {
		return nil
	}
	// A login that will be refunded needs no bucket of its own while the common one has room.
	if !p.router.limits.countAllLogins && p.takeLoginAttempt(rq.Mount.Entry.Path) {
		return nil
	}
	key, recognized := mounts.RateKey(rq)
	switch {
	case p.takeLoginAttempt(key):
		return nil
	case !recognized && !rq.State.BarrierPassed && mounts.MayRecognize(rq):
		return apierror.ErrStale // the replica may lack a new secret
	}
	return errTooManyLogins
}

func (p *pipeline) takeLoginAttempt(key string) bool {
	key = p.rq.Key(key)
	allowed := p.router.limits.loginRates.Allow(key, p.rq.Input.HTTP.RemoteAddr, p.rq.Node.SteadyNow())
	if allowed {
		p.loginRateKey = key
	}
	return allowed
}

// SuspendLogin implements request.Runner.
func (p *pipeline) SuspendLogin() (resume func() error) {
	key, rates, address := p.loginRateKey, p.router.limits.loginRates, p.rq.Input.HTTP.RemoteAddr
	if key == "" || p.router.limits.countAllLogins {
		return func() error { return nil }
	}
	rates.Refund(key, address)
	p.loginRateKey = ""
	return func() error {
		if !rates.Allow(key, address, p.rq.Node.SteadyNow()) {
			return errTooManyLogins
		}
		p.loginRateKey = key
		return nil
	}
}

// refundLogin returns the attempt of a request that did not fail, if it does not count. By default,
// correct credentials are free unless they need a password hash. A service introspects once for each
// of its requests, so its ephemeral logins are free with any setting.
func (p *pipeline) refundLogin(rs *wire.Response) {
	rq := p.rq
	if rs == nil {
		return
	}
	issuesToken := rs.Auth != nil && rs.Auth.MFARequirement == nil
	accepted := rs.Wrap != nil || issuesToken
	counts := p.router.limits.countAllLogins || rq.Outcome.UsedCPUSlot
	if accepted && (rq.Input.EphemeralLogin || !counts) {
		p.router.limits.loginRates.Refund(p.loginRateKey, rq.Input.HTTP.RemoteAddr)
	}
}
