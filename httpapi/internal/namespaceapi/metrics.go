package namespaceapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// nearPercent is the usage from which a namespace counts as near a limit.
const nearPercent = 80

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
	var near [request.RateLimit]float64
	for _, row := range rows {
		if row.Deleted {
			continue
		}
		count++
		n.View(func(v fsm.ClusterView) { // for each row, so that writes need not wait for all
			l := row.OwnLimits(v.Memory().Limit())
			_, u := v.In(row.ID).LimitsOf(row)
			for i, pair := range [...][2]int64{{u.Memory, l.Memory}, {u.Mounts, l.Mounts}, {u.Tokens, l.Tokens}} {
				if used, limit := pair[0], pair[1]; limit > 0 && used*100 >= limit*nearPercent {
					near[i]++
				}
			}
		})
	}
	yield(metric.Metric{ID: metric.Namespaces, Value: count})
	for l, refusals := range n.NamespaceRefusals {
		yield(metric.Metric{ID: metric.NamespaceRefusals, LabelValue: l.String(), Value: float64(refusals)})
		if l != request.RateLimit {
			yield(metric.Metric{ID: metric.NamespacesNearLimit, LabelValue: l.String(), Value: near[l]})
		}
	}
}
