package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	errMistypedKey    = apierror.New(http.StatusForbidden, apierror.Multi("permission denied", "invalid token: "+request.MistypedKey))
	errTooManyReports = apierror.New(http.StatusTooManyRequests, "too many reports from this address: try again later")
)

// hasMistypedKey reports whether the request can be refused without a read barrier, because the
// checksum of its key is wrong. A login ignores the token of its request.
func (p *pipeline) hasMistypedKey() bool {
	return p.rq.IsMistypedKey(p.rq.Input.Token) && p.router.isRecent() && (p.route != nil || !isLoginRequest(p.rq))
}

// isRecent reports whether the replica is recent enough to tell a mistyped key from a custom or
// imported token that looks like one.
func (ro *router) isRecent() bool { return ro.cluster.Status().StateAge <= defaultStaleAge }

func (p *pipeline) refuseMistypedKey() (*wire.Response, error) {
	p.rq.Node.KeyCounts.Mistyped.Add(1)
	return p.audit.recordResponse(nil, errMistypedKey)
}

// serveReport serves a write of a stranger, with the limits of a login.
func (p *pipeline) serveReport() (*wire.Response, error) {
	rq, limits := p.rq, &p.router.limits
	r := rq.Input.HTTP
	if !limits.loginRates.Allow(p.route.Path, r.RemoteAddr, rq.Node.Now()) {
		return nil, errTooManyReports
	}
	if err := limits.quickLoginSlots.Acquire(r.Context(), r.RemoteAddr); err != nil {
		return nil, err
	}
	defer limits.quickLoginSlots.Release()
	rq.Input.Token, rq.Auth.Decision.Allowed = "", true
	return p.serveUnauthenticated()
}
