package httpapi

import "github.com/tokengrove/grove/httpapi/wire"

// continueLogin serves a later request of a login, with the limits of the first one. Another node may
// have served that one, so a read barrier comes first.
func (p *pipeline) continueLogin() (*wire.Response, error) {
	rq, limits := p.rq, &p.router.limits
	r := rq.Input.HTTP
	if !limits.loginRates.Allow(p.route.Path, r.RemoteAddr, rq.Node.Now()) {
		return nil, errTooManyLogins
	}
	if err := limits.loginSlots.Acquire(r.Context(), r.RemoteAddr); err != nil {
		return nil, err
	}
	defer limits.loginSlots.Release()
	if err := rq.Barrier(); err != nil {
		return nil, err
	}
	rq.Input.Token, rq.Auth.Decision.Allowed = "", true
	return p.serveUnauthenticated()
}
