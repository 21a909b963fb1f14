package clusterapi

import (
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// collectDelegationMetrics yields the refusals by the limits of tokens, and the state of the switch.
func collectDelegationMetrics(n *request.Node, yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.LimitRefusals, Value: float64(n.LimitRefusals())})
	enforced := metric.Metric{ID: metric.AncestorsEnforced}
	if n.EnforcesCeilings() {
		enforced.Value = 1
	}
	yield(enforced)
}
