package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

func collectTokenBudgetMetrics(n *request.Node, yield func(metric.Metric)) {
	var budgets int
	var spent uint64
	n.Store.View(func(m *fsm.Machine) { budgets, spent = m.TokenBudgets().Len(), m.TokenBudgets().Spent() })
	yield(metric.Metric{ID: metric.TokenBudgets, Value: float64(budgets)})
	yield(metric.Metric{ID: metric.TokenBudgetSpent, Value: float64(spent)})
	requests, tokens := n.TokenBudgetRefusals()
	yield(metric.Metric{ID: metric.TokenBudgetRefusals, LabelValue: "requests", Value: float64(requests)})
	yield(metric.Metric{ID: metric.TokenBudgetRefusals, LabelValue: "tokens", Value: float64(tokens)})
}
