package core

import (
	"iter"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// Plans and customers belong to the area TokenBudgets: a customer is a budget with a name, and a plan
// holds the limits of many such budgets.

// CustomerVersion is the cluster version from which plans, customers and Role.KeyPlan exist.
const CustomerVersion = 7

// NeedsCustomers is the requirement of the commands that concern customers.
var NeedsCustomers = Since(CustomerVersion, refusal.CustomersUnsupported)

// Plan returns the plan with that name, or nil. It must not be modified.
func (b *TokenBudgets) Plan(name string) *budget.Plan { return b.Table.Plan(name) }

// Plans returns all plans, sorted by name. They must not be modified.
func (b *TokenBudgets) Plans() []*budget.Plan { return b.Table.Plans() }

// CustomersOn returns the number of customers that have the plan.
func (b *TokenBudgets) CustomersOn(plan string) int { return b.Table.CustomersOn(plan) }

// Account returns the customer whose budget has that ID, as it is at now.
func (b *TokenBudgets) Account(id token.BudgetID, now token.Instant) (budget.Account, bool) {
	return b.Table.Account(id, b.date(now))
}

// Accounts yields all customers as they are at now, in the order of their IDs.
func (f *Frozen) Accounts(now token.Instant) iter.Seq[budget.Account] {
	return FrozenOf[FrozenBudgets](f).Accounts(f.Calendar().Date(max(f.header.At, now)))
}

// Event returns an event about the budget id, which names its customer if it has one.
func (b *TokenBudgets) Event(typ EventType, id token.BudgetID) Event {
	d := &EventDetail{Budget: id.String()}
	if a, ok := b.Account(id, 0); ok {
		d.Customer, d.Plan = a.Name, a.Plan.Name
	}
	return Event{Type: typ, More: typ == EventBudgetChanged, Detail: d}
}

// CheckName returns a refusal and false if no customer can have that name with the budget id.
func (b *TokenBudgets) CheckName(id token.BudgetID, name string) (r Result, ok bool) {
	c := b.Table.Customer(id)
	malformed := id == 0 || name == "" || len(name) > budget.MaxCustomerName
	switch {
	case malformed || (c == nil && b.Table.Has(id)): // another kind of budget has the ID
		return Refuse(Invalid, refusal.InvalidCustomer, budget.MaxCustomerName), false
	case c != nil && c.Name != name:
		return Refuse(Invalid, refusal.SimilarCustomer, name, c.Name), false
	}
	return r, true
}

// CheckCustomerKey returns a refusal and false if a caller cannot issue a key of the role ro, which
// has a plan, to the customer with that id and name. creator is the caller's budget, and may be 0.
// The plan's limit of keys is not checked.
//
// A token is in one chain of budgets, and the budget of a customer is always the outermost one. A
// key for any customer other than the creator's own would therefore escape the creator's budget.
func (b *TokenBudgets) CheckCustomerKey(
	ro *role.Role, creator, id token.BudgetID, name string,
) (r Result, ok bool) {
	if own := b.Chain(creator, 0).Customer(); creator != 0 && (own == nil || own.ID != id) {
		return Refuse(Invalid, refusal.KeyLeavesBudget, ro.Name), false
	}
	r, ok = b.CheckName(id, name)
	switch {
	case !ok || b.Table.Has(id):
		return r, ok
	case ro.KeyKnownCustomersOnly:
		return Refuse(Invalid, refusal.UnknownCustomer, ro.Name, name), false
	case b.Plan(ro.KeyPlan) == nil:
		return Refuse(Invalid, refusal.PlanNotFound, ro.KeyPlan), false
	}
	return r, true
}

// createInBudgets adds the token of c to the budget of its creator, or to that of its customer if its
// role has a plan. A refused key leaves no new customer behind.
func (m *Machine) createInBudgets(c *CreateToken, x *ApplyContext) Result {
	b, outer := &m.Tokens.Budgets, x.Budget
	insert := func() Result { return c.Insert(m, x) }
	ro, _ := m.Rules.Role(c.Token.Role)
	if ro.KeyPlan == "" {
		return b.Create(&c.Token, outer, c.Budgets, insert)
	}
	name := c.Token.Meta[budget.CustomerKey]
	customer, exists := x.ResolveCustomer(m, c.Customer)
	if r, ok := b.CheckCustomerKey(&ro, outer, customer, name); !ok {
		return r
	}
	if !exists && m.Meta.Prechecking {
		return insert() // a new customer has room for a key
	}
	if !exists {
		b.Table.AddCustomer(customer, name, ro.KeyPlan, b.date(x.At))
	}
	if outer == 0 {
		outer = customer
	}
	r := b.Create(&c.Token, outer, c.Budgets, insert)
	if r.Code != 0 && !exists {
		b.Table.DeleteCustomer(customer)
	}
	return r
}
