package customer

import (
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// checkOperator refuses a caller that belongs to a customer, whatever its policies: it could raise its
// own limits.
func checkOperator(b *core.TokenBudgets, x *core.ApplyContext) (r core.Result, ok bool) {
	if b.Chain(x.Budget, 0).Customer() != nil {
		return core.Refuse(core.Invalid, refusal.CallerIsCustomer), false
	}
	return r, true
}

// PutPlan creates or changes a plan. A nil field keeps its value. Lower limits end no key.
type PutPlan struct {
	Caller       core.Caller    `cbor:"1,keyasint"`
	Name         string         `cbor:"2,keyasint"`
	Requests     *uint64        `cbor:"3,keyasint,omitempty"`
	MaxKeys      *uint64        `cbor:"4,keyasint,omitempty"`
	Rate         *uint64        `cbor:"5,keyasint,omitempty"`
	RateInterval *time.Duration `cbor:"6,keyasint,omitempty"`
	WarnPercent  *uint64        `cbor:"7,keyasint,omitempty"`
	MaxCost      *uint64        `cbor:"8,keyasint,omitempty"`
}

func (*PutPlan) Kind() core.Kind                      { return KindPutPlan }
func (*PutPlan) Scoped()                              {}
func (*PutPlan) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *PutPlan) Sender() core.Caller                { return c.Caller }
func (*PutPlan) Needs() core.Requirement              { return core.NeedsCustomers }

func (c *PutPlan) Growth(m *core.Machine) core.Growth {
	if m.Tokens.Budgets.Plan(c.Name) != nil {
		return core.NoGrowth
	}
	return core.OrdinaryGrowth
}

func (c *PutPlan) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	b, p := &m.Tokens.Budgets, budget.NewPlan(c.Name)
	if r, ok := checkOperator(b, x); !ok {
		return r
	}
	if old := b.Plan(c.Name); old != nil {
		p = *old
	} else if !m.Meta.Supports(core.WideBoundsVersion) && b.Table.NumPlans() >= budget.EarlierPlans {
		return core.Refuse(core.Invalid, refusal.TooManyPlans, budget.EarlierPlans)
	}
	core.SetIfPresent(&p.Requests, c.Requests)
	core.SetIfPresent(&p.MaxKeys, c.MaxKeys)
	core.SetIfPresent(&p.Rate, c.Rate)
	core.SetIfPresent(&p.RateInterval, c.RateInterval)
	core.SetIfPresent(&p.WarnPercent, c.WarnPercent)
	core.SetIfPresent(&p.MaxCost, c.MaxCost)
	if !p.Valid() {
		return core.Refuse(core.Invalid, refusal.InvalidPlan)
	}
	b.Table.PutPlan(p)
	m.Meta.Events.Add(core.Event{Type: core.EventBudgetChanged, More: true, Detail: &core.EventDetail{Plan: p.Name}})
	return core.Result{}
}

// DeletePlan deletes a plan without customers. A missing plan is no error. The proposer checks the
// roles, whose number has no bound; a role with a missing plan creates no customer.
type DeletePlan struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Name   string      `cbor:"2,keyasint"`
}

func (*DeletePlan) Kind() core.Kind                      { return KindDeletePlan }
func (*DeletePlan) Scoped()                              {}
func (*DeletePlan) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *DeletePlan) Sender() core.Caller                { return c.Caller }
func (*DeletePlan) Needs() core.Requirement              { return core.NeedsCustomers }

func (c *DeletePlan) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	b := &m.Tokens.Budgets
	if r, ok := checkOperator(b, x); !ok {
		return r
	}
	if n := b.CustomersOn(c.Name); n > 0 {
		return core.Refuse(core.Invalid, refusal.PlanInUse, c.Name, n)
	}
	b.Table.DeletePlan(c.Name)
	return core.Result{}
}

// PutCustomer creates a customer, or changes its plan. ID is the budget.CustomerID of the name.
type PutCustomer struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	ID     token.BudgetID `cbor:"2,keyasint"`
	Name   string         `cbor:"3,keyasint"`
	Plan   string         `cbor:"4,keyasint"`
}

func (*PutCustomer) Kind() core.Kind                      { return KindPutCustomer }
func (*PutCustomer) Scoped()                              {}
func (*PutCustomer) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *PutCustomer) Sender() core.Caller                { return c.Caller }
func (*PutCustomer) Needs() core.Requirement              { return core.NeedsCustomers }

func (c *PutCustomer) Growth(m *core.Machine) core.Growth {
	if m.Tokens.Budgets.Table.Has(c.ID) {
		return core.NoGrowth
	}
	return core.OrdinaryGrowth
}

func (c *PutCustomer) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	b := &m.Tokens.Budgets
	if r, ok := checkOperator(b, x); !ok {
		return r
	}
	id, exists := x.ResolveCustomer(m, c.ID)
	switch r, ok := b.CheckName(id, c.Name); {
	case !ok:
		return r
	case b.Plan(c.Plan) == nil:
		return core.Refuse(core.Invalid, refusal.PlanNotFound, c.Plan)
	case exists:
		b.Table.ChangePlan(id, c.Plan, m.Date())
	default:
		b.Table.AddCustomer(id, c.Name, c.Plan, m.Date())
	}
	m.Meta.Events.Add(b.Event(core.EventBudgetChanged, id))
	return core.Result{}
}

// DeleteCustomer deletes a customer without keys. A missing customer is no error.
type DeleteCustomer struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	ID     token.BudgetID `cbor:"2,keyasint"`
	Name   string         `cbor:"3,keyasint"`
	// EraseUsage permits the loss of recorded requests, which may not be billed yet.
	EraseUsage bool `cbor:"4,keyasint,omitempty"`
}

func (*DeleteCustomer) Kind() core.Kind         { return KindDeleteCustomer }
func (*DeleteCustomer) Scoped()                 {}
func (c *DeleteCustomer) Sender() core.Caller   { return c.Caller }
func (*DeleteCustomer) Needs() core.Requirement { return core.NeedsCustomers }
func (*DeleteCustomer) Traits() core.Traits     { return core.Traits{RelievesBudget: true} }

func (c *DeleteCustomer) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	b := &m.Tokens.Budgets
	if r, ok := checkOperator(b, x); !ok {
		return r
	}
	id, _ := x.ResolveCustomer(m, c.ID)
	switch a, exists := b.Account(id, 0); {
	case !exists:
	case a.Name != c.Name:
		return core.Refuse(core.Invalid, refusal.SimilarCustomer, c.Name, a.Name)
	case a.HasUsage() && !c.EraseUsage:
		return core.Refuse(core.Invalid, refusal.CustomerHasUsage, c.Name)
	case a.Budget.Tokens > 0:
		return core.Refuse(core.Invalid, refusal.CustomerHasKeys, c.Name, id, a.Budget.Tokens)
	default:
		m.Meta.Events.Add(b.Event(core.EventBudgetChanged, id))
		b.Table.DeleteCustomer(id)
	}
	return core.Result{}
}

func (c *DeleteCustomer) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.RemovalsHold, func(rw *rewind) {
		rw.TakeAway(restore.LaterDeletion, "customer "+c.Name,
			func(m *core.Machine) bool {
				a := m.Tokens.Budgets.Table.Customer(c.ID)
				return a != nil && a.Name == c.Name
			},
			func() { rw.endedCustomers = append(rw.endedCustomers, c.ID) })
	})
}
