package fsm

import (
	"iter"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// Plans and customers belong to the area TokenBudgets: a customer is a budget with a name, and a plan
// holds the limits of many such budgets.

// CustomerVersion is the cluster version from which plans, customers and Role.KeyPlan exist.
const CustomerVersion = 7

// NoticeOfCustomers is the subject of a notice that announces each EventBudgetLow of a customer.
const NoticeOfCustomers = "customers"

var needsCustomers = requirement{CustomerVersion, refusal.CustomersUnsupported}

// Plan returns the plan with that name, or nil. It must not be modified.
func (b *TokenBudgets) Plan(name string) *budget.Plan { return b.table.Plan(name) }

// Plans returns all plans, sorted by name. They must not be modified.
func (b *TokenBudgets) Plans() []*budget.Plan { return b.table.Plans() }

// CustomersOn returns the number of customers that have the plan.
func (b *TokenBudgets) CustomersOn(plan string) int { return b.table.CustomersOn(plan) }

// Account returns the customer whose budget has that ID, as it is at now.
func (b *TokenBudgets) Account(id token.BudgetID, now token.Instant) (budget.Account, bool) {
	return b.table.Account(id, b.meta.now(now))
}

// Accounts yields all customers as they are at now, in the order of their IDs.
func (f *Frozen) Accounts(now token.Instant) iter.Seq[budget.Account] {
	return frozenOf[frozenBudgets](f).Accounts(max(f.header.At, now))
}

// event returns an event about the budget id, which names its customer if it has one.
func (b *TokenBudgets) event(typ EventType, id token.BudgetID) Event {
	d := &EventDetail{Budget: id.String()}
	if a, ok := b.Account(id, 0); ok {
		d.Customer, d.Plan = a.Name, a.Plan.Name
	}
	return Event{Type: typ, More: typ == EventBudgetChanged, Detail: d}
}

// checkName returns a refusal and false if no customer can have that name with the budget id.
func (b *TokenBudgets) checkName(id token.BudgetID, name string) (r Result, ok bool) {
	switch c := b.table.Customer(id); {
	case id == 0 || name == "" || len(name) > budget.MaxCustomerName || c == nil && b.table.Has(id):
		return refuse(Invalid, refusal.InvalidCustomer, budget.MaxCustomerName), false
	case c != nil && c.Name != name:
		return refuse(Invalid, refusal.SimilarCustomer, name, c.Name), false
	}
	return r, true
}

// CheckCustomerKey returns a refusal and false if a caller with the budget creator, which may be 0,
// cannot issue a key of a role with a plan to that customer. It ignores the limit of keys.
//
// A token is in one chain of budgets, and that of a customer is always the outermost. So a key for
// any other customer than the creator's own would leave the creator's budget.
func (b *TokenBudgets) CheckCustomerKey(
	ro *role.Role, creator, id token.BudgetID, name string,
) (r Result, ok bool) {
	if own := b.Chain(creator, 0).Customer(); creator != 0 && (own == nil || own.ID != id) {
		return refuse(Invalid, refusal.KeyLeavesBudget, ro.Name), false
	}
	switch r, ok = b.checkName(id, name); {
	case !ok || b.table.Has(id):
		return r, ok
	case ro.KeyKnownCustomersOnly:
		return refuse(Invalid, refusal.UnknownCustomer, ro.Name, name), false
	case b.Plan(ro.KeyPlan) == nil:
		return refuse(Invalid, refusal.PlanNotFound, ro.KeyPlan), false
	}
	return r, true
}

// createInBudgets adds the token of c to the budget of its creator, or to that of its customer if its
// role has a plan. A refused key leaves no new customer behind.
func (m *Machine) createInBudgets(c *CreateToken, x *applyContext) Result {
	b, outer := &m.tokens.budgets, x.budget
	insert := func() Result { return c.insert(m, x) }
	ro, _ := m.rules.Role(c.Token.Role)
	if ro.KeyPlan == "" {
		return b.create(&c.Token, outer, c.Budgets, insert)
	}
	name := c.Token.Meta[budget.CustomerKey]
	if r, ok := b.CheckCustomerKey(&ro, outer, c.Customer, name); !ok {
		return r
	}
	isNew := !b.table.Has(c.Customer)
	if isNew {
		b.table.AddCustomer(c.Customer, name, ro.KeyPlan, x.at)
	}
	if outer == 0 {
		outer = c.Customer
	}
	r := b.create(&c.Token, outer, c.Budgets, insert)
	if r.Code != 0 && isNew {
		b.table.DeleteCustomer(c.Customer)
	}
	return r
}

// checkOperator refuses a caller that belongs to a customer, whatever its policies: it could raise its
// own limits.
func (b *TokenBudgets) checkOperator(x *applyContext) (r Result, ok bool) {
	if b.Chain(x.budget, 0).Customer() != nil {
		return refuse(Invalid, refusal.CallerIsCustomer), false
	}
	return r, true
}

// PutPlan creates or changes a plan. A nil field keeps its value. Lower limits end no key.
type PutPlan struct {
	Caller       Caller         `cbor:"1,keyasint"`
	Name         string         `cbor:"2,keyasint"`
	Requests     *uint64        `cbor:"3,keyasint,omitempty"`
	MaxKeys      *uint64        `cbor:"4,keyasint,omitempty"`
	Rate         *uint64        `cbor:"5,keyasint,omitempty"`
	RateInterval *time.Duration `cbor:"6,keyasint,omitempty"`
	WarnPercent  *uint64        `cbor:"7,keyasint,omitempty"`
	MaxCost      *uint64        `cbor:"8,keyasint,omitempty"`
}

func (*PutPlan) Kind() Kind         { return KindPutPlan }
func (c *PutPlan) caller() Caller   { return c.Caller }
func (*PutPlan) needs() requirement { return needsCustomers }

func (c *PutPlan) growth(m *Machine) growth {
	if m.tokens.budgets.Plan(c.Name) != nil {
		return noGrowth
	}
	return ordinaryGrowth
}

func (c *PutPlan) apply(m *Machine, x *applyContext) Result {
	b, p := &m.tokens.budgets, budget.NewPlan(c.Name)
	if r, ok := b.checkOperator(x); !ok {
		return r
	}
	if old := b.Plan(c.Name); old != nil {
		p = *old
	} else if b.table.NumPlans() >= budget.MaxPlans {
		return refuse(Invalid, refusal.TooManyPlans, budget.MaxPlans)
	}
	setIfPresent(&p.Requests, c.Requests)
	setIfPresent(&p.MaxKeys, c.MaxKeys)
	setIfPresent(&p.Rate, c.Rate)
	setIfPresent(&p.RateInterval, c.RateInterval)
	setIfPresent(&p.WarnPercent, c.WarnPercent)
	setIfPresent(&p.MaxCost, c.MaxCost)
	if !p.Valid() {
		return refuse(Invalid, refusal.InvalidPlan)
	}
	b.table.PutPlan(p)
	m.meta.events.add(Event{Type: EventBudgetChanged, More: true, Detail: &EventDetail{Plan: p.Name}})
	return Result{}
}

// DeletePlan deletes a plan without customers. A missing plan is no error. The proposer checks the
// roles, whose number has no bound; a role with a missing plan creates no customer.
type DeletePlan struct {
	Caller Caller `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
}

func (*DeletePlan) Kind() Kind         { return KindDeletePlan }
func (c *DeletePlan) caller() Caller   { return c.Caller }
func (*DeletePlan) needs() requirement { return needsCustomers }

func (c *DeletePlan) apply(m *Machine, x *applyContext) Result {
	b := &m.tokens.budgets
	if r, ok := b.checkOperator(x); !ok {
		return r
	}
	if n := b.CustomersOn(c.Name); n > 0 {
		return refuse(Invalid, refusal.PlanInUse, c.Name, n)
	}
	b.table.DeletePlan(c.Name)
	return Result{}
}

// PutCustomer creates a customer, or changes its plan. ID is the budget.CustomerID of the name.
type PutCustomer struct {
	Caller Caller         `cbor:"1,keyasint"`
	ID     token.BudgetID `cbor:"2,keyasint"`
	Name   string         `cbor:"3,keyasint"`
	Plan   string         `cbor:"4,keyasint"`
}

func (*PutCustomer) Kind() Kind         { return KindPutCustomer }
func (c *PutCustomer) caller() Caller   { return c.Caller }
func (*PutCustomer) needs() requirement { return needsCustomers }

func (c *PutCustomer) growth(m *Machine) growth {
	if m.tokens.budgets.table.Has(c.ID) {
		return noGrowth
	}
	return ordinaryGrowth
}

func (c *PutCustomer) apply(m *Machine, x *applyContext) Result {
	b := &m.tokens.budgets
	if r, ok := b.checkOperator(x); !ok {
		return r
	}
	switch r, ok := b.checkName(c.ID, c.Name); {
	case !ok:
		return r
	case b.Plan(c.Plan) == nil:
		return refuse(Invalid, refusal.PlanNotFound, c.Plan)
	case b.table.Has(c.ID):
		b.table.ChangePlan(c.ID, c.Plan, x.at)
	default:
		b.table.AddCustomer(c.ID, c.Name, c.Plan, x.at)
	}
	m.meta.events.add(b.event(EventBudgetChanged, c.ID))
	return Result{}
}

// DeleteCustomer deletes a customer without keys. A missing customer is no error.
type DeleteCustomer struct {
	Caller Caller         `cbor:"1,keyasint"`
	ID     token.BudgetID `cbor:"2,keyasint"`
	Name   string         `cbor:"3,keyasint"`
	// EraseUsage permits the loss of recorded requests, which may not be billed yet.
	EraseUsage bool `cbor:"4,keyasint,omitempty"`
}

func (*DeleteCustomer) Kind() Kind         { return KindDeleteCustomer }
func (c *DeleteCustomer) caller() Caller   { return c.Caller }
func (*DeleteCustomer) needs() requirement { return needsCustomers }
func (*DeleteCustomer) traits() traits     { return traits{relievesBudget: true} }

func (c *DeleteCustomer) apply(m *Machine, x *applyContext) Result {
	b := &m.tokens.budgets
	if r, ok := b.checkOperator(x); !ok {
		return r
	}
	switch a, exists := b.Account(c.ID, 0); {
	case !exists:
	case a.Name != c.Name:
		return refuse(Invalid, refusal.SimilarCustomer, c.Name, a.Name)
	case a.HasUsage() && !c.EraseUsage:
		return refuse(Invalid, refusal.CustomerHasUsage, c.Name)
	case a.Budget.Tokens > 0:
		return refuse(Invalid, refusal.CustomerHasKeys, c.Name, c.ID, a.Budget.Tokens)
	default:
		m.meta.events.add(b.event(EventBudgetChanged, c.ID))
		b.table.DeleteCustomer(c.ID)
	}
	return Result{}
}
