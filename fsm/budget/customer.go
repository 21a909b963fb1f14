package budget

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// CustomerKey is the metadata key that names the customer of a new key.
	CustomerKey = "customer"
	// MaxCustomerName is the largest length of a name, in bytes.
	MaxCustomerName = 128
	// customerBytes is the estimated memory of a customer without its name and its budget. It includes
	// all closed months, because the memory budget cannot refuse the end of a month.
	customerBytes = footprint.TreeEntry + 80 + KeptMonths*48
)

// CustomerID returns the ID of a customer's budget. folded is the form of its name that all similar
// spellings share. The proposer derives that form, because Unicode's tables differ between releases.
func CustomerID(folded string) token.BudgetID { return token.BudgetID(digest("customer", folded)) }

// Customer names a budget that has the limits of a plan, lies in no other budget and exists without
// tokens. A stored Customer is immutable. The CBOR keys are on disk: never renumber or reuse one.
type Customer struct {
	ID      token.BudgetID `cbor:"1,keyasint"`
	Name    string         `cbor:"2,keyasint"`
	Created token.Date     `cbor:"3,keyasint"`
	// Closed lists the months before that of the stored budget, the oldest first. A month without a
	// request and without a change of the plan has no entry.
	Closed []Usage `cbor:"4,keyasint,omitempty"`
	// LowUntil is the end of the last month in which the budget was reported as low.
	LowUntil token.Date `cbor:"5,keyasint,omitempty"`
}

// Account is a customer with its plan and its budget at one time.
type Account struct {
	*Customer
	Plan   *Plan
	Budget Budget
	open   Usage // of the stored budget; its month may have ended
}

func (ps planSet) account(c *Customer, b Budget, now token.Date) Account {
	a := Account{Customer: c, Plan: ps.find(b.Plan), Budget: b, open: ps.usage(&b)}
	ps.resolve(&a.Budget)
	a.Budget.refill(now)
	return a
}

// usage returns the month that the stored budget of a customer counts.
func (ps planSet) usage(b *Budget) Usage {
	return Usage{Month: MonthOf(b.RefillAt.Time()) - 1, Plan: ps.find(b.Plan).Name, Requests: b.Spent}
}

// UsedPercent returns the spent share of the month's requests, rounded down. It is 0 without a limit.
func (a *Account) UsedPercent() uint64 {
	if a.Plan.Requests == 0 {
		return 0
	}
	return a.Budget.Spent * 100 / a.Plan.Requests
}

// Exhausted reports whether the customer has no request left.
func (a *Account) Exhausted() bool { return a.UsedPercent() >= 100 }

// UsageIn returns the usage in one of the kept months, and false if the customer did not exist yet.
func (a *Account) UsageIn(m Month) (u Usage, ok bool) {
	u = a.open
	for i := len(a.Closed) - 1; u.Month > m && i >= 0; i-- {
		u = a.Closed[i]
	}
	if u.Month < m {
		u.Month, u.Requests = m, 0
	}
	return u, u.Month == m
}

// HasUsage reports whether a request is recorded in any month.
func (a *Account) HasUsage() bool {
	return slices.ContainsFunc(a.months(), func(u Usage) bool { return u.Requests > 0 })
}

func (a *Account) months() []Usage { return append(slices.Clip(a.Closed), a.open) }

// keyOf returns a key that sorts like the ID.
func keyOf(id token.BudgetID) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(id))
	return string(b[:])
}

// Customer returns the customer whose budget has that ID, or nil.
func (t *Table) Customer(id token.BudgetID) *Customer { return ordered.At(t.customers, keyOf(id)) }

// Account returns the customer whose budget has that ID, as it is at now.
func (t *Table) Account(id token.BudgetID, now token.Date) (a Account, ok bool) {
	if c := t.Customer(id); c != nil {
		return t.plans.account(c, *t.find(id), now), true
	}
	return a, false
}

// NumCustomers returns the number of customers.
func (t *Table) NumCustomers() int { return ordered.Len(t.customers) }

// CustomerFootprint returns the estimated memory of the customers and plans, without their budgets.
func (t *Table) CustomerFootprint() int { return ordered.Weight(t.customers) + t.NumPlans()*planBytes }

func (t *Table) putCustomer(c Customer) {
	t.customers = ordered.Put(t.customers, keyOf(c.ID), &c, customerBytes+footprint.Text(len(c.Name)))
}

// setPlan changes the plan of a stored budget. Either plan may be 0.
func (t *Table) setPlan(b *Budget, plan PlanID) {
	if t.planCustomers == nil {
		t.planCustomers = map[PlanID]int{}
	}
	if b.Plan != 0 {
		t.planCustomers[b.Plan]--
		if t.planCustomers[b.Plan] == 0 {
			delete(t.planCustomers, b.Plan) // a restored table has no such entry
		}
	}
	if b.Plan = plan; plan != 0 {
		t.planCustomers[plan]++
	}
}

// AddCustomer adds a customer on an existing plan. No budget may have the ID yet.
func (t *Table) AddCustomer(id token.BudgetID, name, plan string, now token.Date) {
	t.add(Budget{ID: id, RefillAt: Monthly.After(now)})
	t.setPlan(t.edit(t.slots[id]), planID(plan))
	t.putCustomer(Customer{ID: id, Name: name, Created: now})
}

// ChangePlan moves a customer to an existing plan. The requests of the present month stay spent.
func (t *Table) ChangePlan(id token.BudgetID, plan string, now token.Date) {
	b := t.edit(t.slots[id])
	t.closeMonth(b, Monthly.After(now))
	t.setPlan(b, planID(plan))
}

// DeleteCustomer removes a customer without tokens.
func (t *Table) DeleteCustomer(id token.BudgetID) {
	t.setPlan(t.edit(t.slots[id]), 0)
	t.remove(id)
	t.customers = ordered.Delete(t.customers, keyOf(id))
}

// closeMonth moves the count of a customer's stored budget to its closed months, if it is older than
// the month that ends at refillAt. It precedes every write, so the end of a month needs no log entry.
func (t *Table) closeMonth(b *Budget, refillAt token.Date) {
	if b.RefillAt >= refillAt {
		return
	}
	c := *t.Customer(b.ID)
	c.Closed = lastClosed(append(slices.Clip(c.Closed), t.plans.usage(b)))
	t.putCustomer(c)
	b.Spent, b.RefillAt = 0, refillAt
}

// markCustomerLow is MarkLow for the budget of a customer.
func (t *Table) markCustomerLow(b *Budget) bool {
	if !t.plans.find(b.Plan).IsLow(b.Spent) {
		return false
	}
	c := *t.Customer(b.ID)
	if c.LowUntil == b.RefillAt {
		return false
	}
	c.LowUntil = b.RefillAt
	t.putCustomer(c)
	return true
}

// keepCustomers takes the plans and customers of present. Those that only t has remain.
func (t *Table) keepCustomers(present *Table) {
	for _, p := range present.Plans() {
		t.plans = t.plans.with(p)
	}
	for _, c := range ordered.All(present.customers) {
		kept, _ := present.Account(c.ID, 0)
		merged, months := *c, kept.months()
		if restored, ok := t.Account(c.ID, 0); ok {
			months, merged.LowUntil = mergeUsage(months, restored.months()), max(c.LowUntil, restored.LowUntil)
		} else {
			t.add(Budget{ID: c.ID})
		}
		b, open := t.edit(t.slots[c.ID]), months[len(months)-1]
		b.Spent, b.RefillAt, merged.Closed = open.Requests, open.Month.End(), lastClosed(months[:len(months)-1])
		t.setPlan(b, planID(open.Plan))
		t.putCustomer(merged)
	}
}

// RestoreCustomer adds a row of a snapshot, after the budgets and plans.
func (t *Table) RestoreCustomer(c Customer) error {
	if b := t.find(c.ID); b == nil || b.Plan == 0 || t.Customer(c.ID) != nil {
		return fmt.Errorf("the customer %q has no budget or is listed twice", c.Name)
	}
	t.putCustomer(c)
	return nil
}

// checkCustomers verifies that the budgets with a plan are those of the customers, and that their
// months are in order.
func (t *Table) checkCustomers() error {
	counts, total := map[PlanID]int{}, 0
	for slot := range t.Len() {
		b := t.at(slot)
		if b.Plan == 0 {
			continue
		}
		c := t.Customer(b.ID)
		if c == nil || t.plans.find(b.Plan) == nil || b.Parent != 0 || len(c.Closed) > KeptMonths {
			return fmt.Errorf("the budget %s has no customer or no plan, lies in another one, or has too many months", b.ID)
		}
		next := t.plans.usage(b).Month
		for _, u := range slices.Backward(c.Closed) {
			if u.Month >= next {
				return fmt.Errorf("the months of the customer %q are out of order", c.Name)
			}
			next = u.Month
		}
		counts[b.Plan]++
		total++
	}
	for _, p := range t.Plans() {
		if n := counts[planID(p.Name)]; n != t.CustomersOn(p.Name) {
			return fmt.Errorf("the plan %q has %d customers and counts %d", p.Name, n, t.CustomersOn(p.Name))
		}
	}
	if total != t.NumCustomers() {
		return fmt.Errorf("%d customers have %d budgets", t.NumCustomers(), total)
	}
	return nil
}

// Customers yields the customers in the order of their IDs.
func (f Frozen) Customers(yield func(*Customer) bool) {
	ordered.From(f.customers, "", func(_ string, c *Customer) bool { return yield(c) })
}

// Accounts yields the customers as they are at now, in the order of their IDs.
func (f Frozen) Accounts(now token.Date) iter.Seq[Account] {
	return func(yield func(Account) bool) {
		budgets := f.sorted(func(b *Budget) bool { return b.Plan != 0 })
		for c := range f.Customers {
			if !yield(f.plans.account(c, *budgets[0].budget, now)) {
				return
			}
			budgets = budgets[1:]
		}
	}
}
