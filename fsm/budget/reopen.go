package budget

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Closed is a budget that has left its table with its last token. The CBOR keys are on disk: never reuse one.
type Closed struct {
	Budget  Budget   `cbor:"1,keyasint"`
	History *History `cbor:"2,keyasint,omitempty"`
}

// Export returns the budget id and the enclosing ones, the outermost first. It stops before a customer,
// and before a budget that exists at the destination.
func (t *Table) Export(id token.BudgetID, exists func(token.BudgetID) bool) (chain []Closed) {
	for b := t.find(id); b != nil && b.Plan == 0 && !exists(b.ID); b = t.find(b.Parent) {
		chain = append(chain, Closed{*b, ordered.At(t.histories, keyOf(b.ID))})
	}
	slices.Reverse(chain)
	return chain
}

// Reopen adds the missing budgets of an exported chain without tokens, as far as their enclosing ones exist.
// It returns the last one that it has added, or 0.
func (t *Table) Reopen(chain []Closed) (innermost token.BudgetID) {
	for _, c := range chain {
		b := c.Budget
		if b.Tokens = 0; b.Plan != 0 || b.Parent != 0 && !t.Has(b.Parent) || t.Restore(b) != nil {
			continue
		}
		t.putHistory(*cmp.Or(c.History, &History{ID: b.ID}), b.Limits)
		innermost = b.ID
	}
	return innermost
}

// ReopenCustomer is AddCustomer for a deleted customer, whose stored budget was b.
func (t *Table) ReopenCustomer(c Customer, b Budget, plan string) {
	t.add(Budget{ID: c.ID, Spent: b.Spent, RefillAt: b.RefillAt})
	t.setPlan(t.edit(t.slots[c.ID]), planID(plan))
	t.putCustomer(c)
}
