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
	// A correct login is usually refunded. So the bucket that the address has for the whole mount
	// is tried first, and a client that the method recognizes gets its own bucket only if that one
	// is empty.
	if !p.router.limits.countAllLogins && p.takeLoginAttempt(rq.Mount.Entry.Path) {
		return nil
	}
	key, recognized := mounts.RateKey(rq)
	switch {
	case p.takeLoginAttempt(key):
		return nil
	case !recognized && !rq.State.BarrierPassed && mounts.MayRecognize(rq):
		return apierror.ErrStale // a lagging replica may not know the client's new secret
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

// refundLogin gives the attempt of a successful login back to the rate limit, unless the login must
// count. By default, correct credentials count only if they need a password hash. A service
// introspects once for each of its requests, so its ephemeral logins are refunded with any setting.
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
