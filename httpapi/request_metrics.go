package httpapi

import (
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// unauditedRequests counts the records that no audit device has accepted.
type unauditedRequests struct{ requests, responses atomic.Uint64 }

func (ro *router) collectRequestMetrics(yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.RunningRequests, Value: float64(len(ro.running.copies()))})
	yield(metric.Metric{ID: metric.UnauditedRequests, LabelValue: "request", Value: float64(ro.unaudited.requests.Load())})
	yield(metric.Metric{ID: metric.UnauditedRequests, LabelValue: "response", Value: float64(ro.unaudited.responses.Load())})
}

// observeLatency adds an answered request to one of the two summaries that Vault has.
func (p *pipeline) observeLatency(took time.Duration) {
	metrics := p.router.clusterAPI.Metrics
	if p.audit.route.Enters(request.Login) {
		metrics.LoginLatency.Observe(took)
	} else {
		metrics.RequestLatency.Observe(took)
	}
}
