package httpapi

import (
	"net/http"
	"sync"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const metricsPath = "sys/metrics"

// withPublicMetrics returns a handler that serves rt, the route of the metrics, without a token on
// the listeners that allow it. Other requests go to withToken.
func (ro *router) withPublicMetrics(withToken http.Handler, rt request.Route, metrics *metric.Registry) http.Handler {
	// Requests without a token take no request slot. They collect one at a time, so that a flood of
	// them occupies at most one processor.
	var collecting sync.Mutex
	read := rt.Ops[acl.Read]
	rt.Unauthenticated, rt.NotAudited = true, true
	rt.Ops = request.Ops{acl.Read: request.Query(read.Fields, func(rq *request.Context) (*wire.Response, error) {
		collecting.Lock()
		defer collecting.Unlock()
		return read.Run(rq)
	})}
	public := ro.routeHandler(&rt, metrics)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if request.ListenerOf(r.Context()).PublicMetrics {
			public.ServeHTTP(w, r)
			return
		}
		withToken.ServeHTTP(w, r)
	})
}
