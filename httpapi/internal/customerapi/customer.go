package customerapi

import (
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/customername"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

func readName(rq *request.Context) (id token.BudgetID, name string, err error) {
	name = rq.Fields.Text("name")
	if id, err = customername.ID(name); err != nil {
		return 0, "", apierror.BadRequest("%v", err)
	}
	return id, name, nil
}

func readCustomer(rq *request.Context) (*wire.Response, error) {
	id, name, err := readName(rq)
	if err != nil {
		return nil, err
	}
	var a budget.Account
	var exists bool
	rq.Scope().View(func(v fsm.ScopeView) { a, exists = v.TokenBudgets().Account(id, rq.State.Now) })
	switch {
	case !exists:
		return nil, apierror.ErrNotFound
	case a.Name != name:
		return nil, apierror.New(http.StatusNotFound, fmt.Sprintf("no customer has this name, but one is named %q", a.Name))
	}
	return wire.System(describeWithMonths(&a)), nil
}

func describeWithMonths(a *budget.Account) *wire.Customer {
	d, running := wire.NewCustomer(a), budget.MonthOf(a.Budget.RefillAt.Time())-1
	for m := running - budget.KeptMonths; m <= running; m++ {
		if u, existed := a.UsageIn(m); existed {
			d.Months = append(d.Months, wire.CustomerMonth{Month: m.String(), Plan: u.Plan, Requests: u.Requests})
		}
	}
	return &d
}

func writeCustomer(rq *request.Context) (*wire.Response, error) {
	id, name, err := readName(rq)
	if err != nil {
		return nil, err
	}
	if err := requirePlan(rq); err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.PutCustomer{Caller: rq.CommandCaller(), ID: id, Name: name, Plan: rq.Fields.Text("plan")})
}

func deleteCustomer(rq *request.Context) (*wire.Response, error) {
	id, name, err := readName(rq)
	if err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.DeleteCustomer{
		Caller: rq.CommandCaller(), ID: id, Name: name, EraseUsage: rq.Fields.Boolean("erase_usage"),
	})
}
