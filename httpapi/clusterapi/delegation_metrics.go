package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

// collectDelegationMetrics yields the refusals by the limits of tokens, and the state of the switches.
func collectDelegationMetrics(n request.Cluster, yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.LimitRefusals, Value: float64(n.LimitRefusals())})
	for _, s := range fsm.Switches() {
		enforced := oneIf(n.Enforces(s))
		yield(metric.Metric{ID: metric.SwitchEnforced, LabelValue: string(s), Value: enforced})
		if s == fsm.SwitchDelegation {
			yield(metric.Metric{ID: metric.AncestorsEnforced, Value: enforced})
		}
	}
}
