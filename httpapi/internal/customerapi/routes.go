// Package customerapi serves plans, customers and their monthly usage.
//
// Contract: all routes require the sudo capability, and refuse unknown parameters. The lists read a
// frozen copy, so they delay no other request.
package customerapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
)

var feature = request.Feature{Name: "plans and customers", Plural: true, Since: fsm.CustomerVersion}

// Routes returns the routes of this package.
func Routes() []request.Route {
	write := func(fields engine.Fields, f request.Handler) request.Operation {
		return request.Write(fields, f).Strict().Needs(feature)
	}
	return []request.Route{
		{Path: "sys/grove/plans", Entrance: request.BySudo, Ops: request.Ops{acl.Read: request.Read(listPlans).Strict()}},
		{
			Path: "sys/grove/plans/{name}", Entrance: request.BySudo,
			PlainFields: planSettings,
			Ops: request.Ops{
				acl.Read: request.Read(readPlan), acl.Update: write(planFields, writePlan), acl.Delete: write(nil, deletePlan),
			},
		},
		{Path: "sys/grove/customers", Entrance: request.BySudo, Workload: request.LargeList, Ops: request.Ops{
			acl.Read: request.Query(listFields, listCustomers).Strict(),
		}},
		{
			Path: "sys/grove/customers/{name:.+}", Entrance: request.BySudo, PlainFields: []string{"plan", "erase_usage"},
			Ops: request.Ops{
				acl.Read:   request.Read(readCustomer),
				acl.Update: write(engine.Fields{"plan": engine.Text}, writeCustomer),
				acl.Delete: write(engine.Fields{"erase_usage": engine.Boolean}, deleteCustomer),
			},
		},
		{
			Path: "sys/grove/customer-keys", Entrance: request.BySudo, PlainFields: []string{"customer", "plan"},
			Ops: request.Ops{acl.Update: write(joinFields, joinKey)},
		},
		{
			Path: "sys/grove/customer-usage", Entrance: request.BySudo, Workload: request.LargeList,
			PlainFields: []string{"month", "format"},
			Ops:         request.Ops{acl.Read: request.Query(usageFields, reportUsage).Strict()},
		},
	}
}

// refuseEmpty refuses an empty parameter. It usually comes from an unset variable, and would remove a
// limit or select something else.
func refuseEmpty(rq *request.Context, names ...string) error {
	for _, name := range names {
		if value, sent := rq.Input.Data[name]; sent && (value == "" || value == nil) {
			return apierror.BadRequest("%s is empty: give it a value, or omit it", name)
		}
	}
	return nil
}

// CollectMetrics yields the number of customers on each plan.
func CollectMetrics(s request.ScopeReader, yield func(metric.Metric)) {
	for _, p := range allPlans(s) {
		yield(metric.Metric{ID: metric.Customers, LabelValue: p.Name, Value: float64(p.Customers)})
	}
}
