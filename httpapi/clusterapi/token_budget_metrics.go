package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

func collectTokenBudgetMetrics(n request.Cluster, yield func(metric.Metric)) {
	var budgets int
	var spent uint64
	n.View(func(v fsm.ClusterView) { budgets, spent = v.TokenBudgets().Len(), v.TokenBudgets().Spent() })
	yield(metric.Metric{ID: metric.TokenBudgets, Value: float64(budgets)})
	yield(metric.Metric{ID: metric.TokenBudgetSpent, Value: float64(spent)})
	requests, tokens := n.TokenBudgetRefusals()
	yield(metric.Metric{ID: metric.TokenBudgetRefusals, LabelValue: "requests", Value: float64(requests)})
	yield(metric.Metric{ID: metric.TokenBudgetRefusals, LabelValue: "tokens", Value: float64(tokens)})
}
