package namespaceapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// CollectMetrics yields the metrics of the limits, unless there are no namespaces. No label names a namespace,
// because teams choose their number.
func CollectMetrics(n request.Cluster, yield func(metric.Metric)) {
	var table namespace.Table
	n.View(func(v fsm.ClusterView) { table = v.Namespaces() })
	rows := table.Rows()
	if len(rows) == 0 {
		return
	}
	var count float64
	for _, row := range rows {
		if !row.Deleted {
			count++
		}
	}
	var near [request.RateLimit]float64
	for _, u := range n.NamespaceUsages() {
		if u.IsNear() {
			near[u.Limit]++
		}
	}
	yield(metric.Metric{ID: metric.Namespaces, Value: count})
	for l, refusals := range n.NamespaceRefusals {
		yield(metric.Metric{ID: metric.NamespaceRefusals, LabelValue: l.String(), Value: float64(refusals)})
		if l != request.RateLimit {
			yield(metric.Metric{ID: metric.NamespacesNearLimit, LabelValue: l.String(), Value: near[l]})
		}
	}
}
