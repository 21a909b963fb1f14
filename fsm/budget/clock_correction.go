package budget

import (
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// ReturnTo moves the budgets that count a later period into the period of now, after the clocks were set
// back. They would otherwise get no refill until that later period ends. Their requests stay spent.
func (t *Table) ReturnTo(now token.Date) {
	ends := [...]token.Date{Hourly: Hourly.After(now), Daily: Daily.After(now), Monthly: Monthly.After(now)}
	for slot := range t.Len() {
		switch b := t.at(slot); {
		case b.Plan != 0 && b.RefillAt > ends[Monthly]:
			t.returnCustomer(t.edit(slot), now)
		case b.Plan == 0 && b.RefillAt > ends[b.Limits.Refill]:
			t.returnBudget(t.edit(slot), ends[b.Limits.Refill])
		}
	}
}

// returnCustomer opens the month of now again, with the requests of all later months.
func (t *Table) returnCustomer(b *Budget, now token.Date) {
	c, end := *t.Customer(b.ID), Monthly.After(now)
	c.Closed = slices.DeleteFunc(slices.Clone(c.Closed), func(u Usage) bool {
		isOpen := u.Month.End() >= end
		if isOpen {
			b.Spent = min(b.Spent+u.Requests, MaxLimit)
		}
		return isOpen
	})
	b.RefillAt, c.LowUntil, c.Created = end, min(c.LowUntil, end), min(c.Created, now)
	t.putCustomer(c)
}

// returnBudget is returnCustomer for a budget without a plan. The requests of closed periods count only
// for its history.
func (t *Table) returnBudget(b *Budget, end token.Date) {
	h, _ := t.History(b.ID, 0)
	h.Closed = slices.DeleteFunc(h.Closed, func(p Period) bool {
		if p.End >= end {
			h.Forgiven = min(h.Forgiven+p.Requests, MaxLimit)
		}
		return p.End >= end
	})
	b.RefillAt, h.ID, h.LowUntil = end, b.ID, min(h.LowUntil, end)
	t.putHistory(h, b.Limits)
}
