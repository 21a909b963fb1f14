package sim

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/role"
)

// This file adds customers to budgetRun. The model copies the limits of a plan into each budget.

var planNames = []string{"free", "pro"}

func (b *budgetRun) definePlans() error {
	b.plans, b.customers = map[string]budget.Limits{}, map[string]*modelBudget{}
	for _, name := range planNames {
		if err := b.applyAndCompare(b.putPlan(name), 0); err != nil {
			return err
		}
	}
	return b.applyAndCompare(&fsm.PutRole{
		Caller: fsm.Caller{Token: b.gen.root, Epoch: b.machine.Epoch()}, Role: role.Role{Name: "keys", KeyPlan: planNames[0]},
	}, 0)
}

func (b *budgetRun) putPlan(name string) fsm.Command {
	l := budget.Limits{Requests: b.r.Uint64N(4) * 10, Tokens: b.r.Uint64N(3) * 4, Refill: budget.Monthly}
	b.plans[name] = l
	for _, mb := range b.customers {
		if mb.plan == name {
			mb.limits = l
		}
	}
	return &fsm.PutPlan{Name: name, Requests: &l.Requests, MaxKeys: &l.Tokens}
}

// changePlan changes the limits of a customer's plan, or moves the customer.
func (b *budgetRun) changePlan(mb *modelBudget) fsm.Command {
	if b.r.IntN(2) == 0 {
		return b.putPlan(mb.plan)
	}
	mb.plan = planNames[b.r.IntN(len(planNames))]
	mb.limits = b.plans[mb.plan]
	return &fsm.PutCustomer{ID: mb.id, Name: mb.customer, Plan: mb.plan}
}

// issueToCustomer turns c into the creation of a key. It returns the budget of the customer, which may
// not exist yet.
func (b *budgetRun) issueToCustomer(c *fsm.CreateToken) *modelBudget {
	name := fmt.Sprint("customer ", b.r.IntN(3))
	c.Token.Role, c.Token.Meta, c.Customer = "keys", map[string]string{budget.CustomerKey: name}, budget.CustomerID(name)
	if mb := b.customers[name]; mb != nil {
		return mb
	}
	return &modelBudget{id: c.Customer, customer: name, plan: planNames[0], limits: b.plans[planNames[0]]}
}

// compareMonths compares the running month and all closed ones with the payments.
func (b *budgetRun) compareMonths() error {
	running := budget.MonthOf(b.model.at.Time())
	for a := range b.machine.Freeze().Accounts(b.model.at) {
		mb := b.customers[a.Name]
		if mb == nil || a.Plan.Name != mb.plan {
			return fmt.Errorf("the customer %q has the plan %q, want %+v", a.Name, a.Plan.Name, mb)
		}
		for m := budget.MonthOf(a.Created.Time()); m <= running; m++ {
			if got, existed := a.UsageIn(m); !existed || got.Requests != mb.spent(m.End()-1) {
				return fmt.Errorf("the customer %q has %+v in %s, want %d requests", a.Name, got, m, mb.spent(m.End()-1))
			}
		}
	}
	return nil
}
