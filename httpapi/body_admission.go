package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
)

// limitBodyMemory counts each body against the node's budget until its request is done. Streamed
// uploads are exempt, because they are not held in memory.
func (ro *router) limitBodyMemory(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isUpload := (r.Method == http.MethodPost || r.Method == http.MethodPut) && ro.static[r.URL.Path].streamed
		if !isUpload {
			defer ro.limits.bodyMemory.Count(r)()
		}
		next.ServeHTTP(w, r)
	})
}

// guardBody makes the request pass the gates before more than a small body is read. Routes without a
// token get a lower size limit instead.
func (p *pipeline) guardBody(rt *request.Route) {
	body, ok := p.rq.Input.HTTP.Body.(*limit.Body)
	switch {
	case !ok:
	case rt != nil && (rt.Entrance.IsOpen() || rt.Entrance.TakesCredentials()):
		body.MaxBytes = limit.MaxUnauthenticatedBody
	default:
		body.Authorize = func() error { return p.admitBody(body) }
	}
}

// admitBody runs the gates before a large body is read. A refusal is audited and counted, but it
// costs the token no use: without the body, a repeat of the request could not be recognized.
func (p *pipeline) admitBody(body *limit.Body) error {
	rq := p.rq
	rt, err := p.routeOfBody()
	if err != nil {
		return err
	}
	if rt.Enters(request.Login) || rt.Enters(request.Public) {
		body.MaxBytes = limit.MaxUnauthenticatedBody
		return nil
	}
	op := rq.Op
	p.audit.route = rt
	p.retries = rq.Input.Token != ""
	err = rq.Gatekeeper().AdmitLargeBody(rt, p, func() bool { return isRepeat(rq) })
	rq.Op = op // the admission may have turned an update into a create
	p.retries = false
	return err
}

// routeOfBody returns the route of a request whose body is still to be read, or nil. If the path
// has no route, it looks again after a read barrier. A lagging replica may lack a mount, and would
// then take a path that needs no token for a request whose token is missing.
func (p *pipeline) routeOfBody() (*request.Route, error) {
	if p.route != nil {
		return p.route, nil
	}
	if rt := mountview.FindRoute(p.rq); rt != nil {
		return rt, nil
	}
	if err := p.rq.Barrier(); err != nil {
		return nil, err
	}
	return mountview.FindRoute(p.rq), nil
}
