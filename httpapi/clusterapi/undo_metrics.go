package clusterapi

import (
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

func collectUndoMetrics(c *request.UndoCounts, yield func(metric.Metric)) {
	yield(metric.Metric{ID: metric.Undos, LabelValue: "finished", Value: float64(c.Finished.Load())})
	yield(metric.Metric{ID: metric.Undos, LabelValue: "failed", Value: float64(c.Failed.Load())})
	yield(metric.Metric{ID: metric.UndoneThings, LabelValue: "returned", Value: float64(c.Returned.Load())})
	yield(metric.Metric{ID: metric.UndoneThings, LabelValue: "stays_away", Value: float64(c.StayedAway.Load())})
}
