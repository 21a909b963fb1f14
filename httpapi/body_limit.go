package httpapi

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/apierror"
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

// authorizeBody installs a token check that runs before more than a small body is read. Routes
// without a token get a lower size limit instead. Full authorization follows later.
func authorizeBody(rq *request.Context, rt *request.Route) {
	m, ok := rq.Input.HTTP.Body.(*limit.Body)
	if !ok {
		return
	}
	if rt != nil && (rt.Unauthenticated || rt.Login) {
		m.MaxBytes = limit.MaxUnauthenticatedBody
		return
	}
	m.Authorize = func() error {
		if rt == nil && isLoginRequest(rq) {
			m.MaxBytes = limit.MaxUnauthenticatedBody
			return nil
		}
		err := rq.RequireToken()
		if rt != nil || err != apierror.ErrMissingToken && err != apierror.ErrInvalidToken {
			return err
		}
		if !rq.State.BarrierPassed {
			if err := rq.Barrier(); err != nil {
				return err
			}
		}
		if isLoginRequest(rq) { // the local replica did not have the login method yet
			m.MaxBytes = limit.MaxUnauthenticatedBody
			return nil
		}
		return err
	}
}
