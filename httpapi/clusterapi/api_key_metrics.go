package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

func collectKeyMetrics(n request.Cluster, yield func(metric.Metric)) {
	var imported int
	n.View(func(v fsm.ClusterView) { imported = v.ImportedKeys().Len() })
	yield(metric.Metric{ID: metric.ImportedKeys, Value: float64(imported)})
	c := &n.KeyCounts
	yield(metric.Metric{ID: metric.KeyRotations, Value: float64(c.Rotations.Load())})
	yield(metric.Metric{ID: metric.MistypedKeys, Value: float64(c.Mistyped.Load())})
	yield(metric.Metric{ID: metric.LeakReports, LabelValue: "revoked", Value: float64(c.LeaksAccepted.Load())})
	yield(metric.Metric{ID: metric.LeakReports, LabelValue: "ignored", Value: float64(c.LeaksIgnored.Load())})
}
