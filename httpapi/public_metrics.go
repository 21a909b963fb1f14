package httpapi

import (
	"net/http"
	"sync"

	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const metricsPath = "sys/metrics"

// withPublicMetrics returns a handler that serves rt, the route of the metrics, without a token on
// the listeners that allow it, and refuses it on those that forbid it. Other requests go to withToken.
func (ro *router) withPublicMetrics(withToken http.Handler, rt request.Route, metrics *metric.Registry) http.Handler {
	// Requests without a token take no request slot. They collect one at a time, so that a flood of
	// them occupies at most one processor.
	var collecting sync.Mutex
	read := rt.Ops[acl.Read]
	rt.Entrance = request.Status
	rt.Ops = request.Ops{acl.Read: request.Query(read.Fields, func(rq *request.Context) (*wire.Response, error) {
		collecting.Lock()
		defer collecting.Unlock()
		return read.Run(rq)
	})}
	closed := rt
	closed.Ops = request.Ops{acl.Read: request.Query(read.Fields, func(*request.Context) (*wire.Response, error) {
		return nil, apierror.New(http.StatusForbidden,
			"this listener does not serve the metrics: it has disallow_metrics")
	})}
	public, refused := ro.routeHandler(&rt, metrics), ro.routeHandler(&closed, metrics)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch l := request.ListenerOf(r.Context()); {
		case l.NoMetrics:
			refused.ServeHTTP(w, r)
		case l.PublicMetrics:
			public.ServeHTTP(w, r)
		default:
			withToken.ServeHTTP(w, r)
		}
	})
}
