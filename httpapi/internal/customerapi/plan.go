package customerapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var planFields = engine.Fields{
	"requests": engine.Integer, "max_keys": engine.Integer, "rate": engine.Integer, "rate_interval": engine.Seconds,
	"warn_percent": engine.Integer, "max_cost": engine.Integer,
	// These are ignored, so that a client can write back what it has read. The path has the name.
	"name": engine.Text, "customers": engine.Integer,
}

// planSettings are the fields that change a plan.
var planSettings = []string{"requests", "max_keys", "rate", "rate_interval", "warn_percent", "max_cost"}

func describePlan(v fsm.ScopeView, p *budget.Plan) wire.Plan {
	return wire.Plan{
		Name: p.Name, Requests: p.Requests, MaxKeys: p.MaxKeys, Rate: p.Rate, RateInterval: wire.Seconds(p.RateInterval),
		WarnPercent: p.WarnPercent, MaxCost: p.MaxCost, Customers: v.TokenBudgets().CustomersOn(p.Name),
	}
}

func allPlans(s request.ScopeReader) []wire.Plan {
	plans := []wire.Plan{}
	s.View(func(v fsm.ScopeView) {
		for _, p := range v.TokenBudgets().Plans() {
			plans = append(plans, describePlan(v, p))
		}
	})
	return plans
}

func findPlan(rq *request.Context, name string) (d wire.Plan, exists bool) {
	rq.Scope().View(func(v fsm.ScopeView) {
		if p := v.TokenBudgets().Plan(name); p != nil {
			d, exists = describePlan(v, p), true
		}
	})
	return d, exists
}

// requirePlan refuses a parameter "plan" that names no plan.
func requirePlan(rq *request.Context) error {
	if _, exists := findPlan(rq, rq.Fields.Text("plan")); !exists {
		return apierror.BadRequest("plan %.64q: want the name of a plan; sys/grove/plans lists them", rq.Fields.Text("plan"))
	}
	return nil
}

func listPlans(rq *request.Context) (*wire.Response, error) {
	return wire.System(map[string]any{"plans": allPlans(rq.Scope())}), nil
}

func readPlan(rq *request.Context) (*wire.Response, error) {
	p, exists := findPlan(rq, rq.Fields.Text("name"))
	if !exists {
		return nil, apierror.ErrNotFound
	}
	return wire.System(&p), nil
}

func writePlan(rq *request.Context) (*wire.Response, error) {
	if err := refuseEmpty(rq, planSettings...); err != nil {
		return nil, err
	}
	c := &fsm.PutPlan{Caller: rq.CommandCaller(), Name: rq.Fields.Text("name")}
	for _, f := range []struct {
		name  string
		value **uint64
	}{
		{"requests", &c.Requests}, {"max_keys", &c.MaxKeys}, {"rate", &c.Rate}, {"warn_percent", &c.WarnPercent},
		{"max_cost", &c.MaxCost},
	} {
		if n := rq.Fields.Integer(f.name); n < 0 || n > budget.MaxLimit {
			return nil, apierror.BadRequest("%s: want a number from 0 to %d", f.name, int64(budget.MaxLimit))
		} else if rq.Fields.Has(f.name) {
			*f.value = new(uint64(n))
		}
	}
	c.RateInterval = field.IfSent(rq.Fields, "rate_interval", rq.Fields.Seconds)
	return nil, rq.Commit(c)
}

func deletePlan(rq *request.Context) (*wire.Response, error) {
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // the local replica decides which roles have the plan
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	name := rq.Fields.Text("name")
	for _, ro := range state.Roles {
		if ro.KeyPlan == name {
			return nil, apierror.BadRequest("the token role %q has the plan %q: change its key_plan first", ro.Name, name)
		}
	}
	return nil, rq.Commit(&fsm.DeletePlan{Caller: rq.CommandCaller(), Name: name})
}
