package customer

import (
	"slices"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// rewind repeats the joins and the deletions of customers in a restore to a moment.
type rewind struct {
	restore.Part
	joined         ordered.Tree[token.BudgetID] // the customers that keys have joined, by their accessors
	endedCustomers []token.BudgetID             // their removal follows all others
}

// endCustomers deletes customers from the copy, with the keys that an undone revocation would give them.
func (rw *rewind) endCustomers() {
	if len(rw.endedCustomers) == 0 {
		return
	}
	ts, ended := &rw.Past.Tokens, slices.Compact(slices.Sorted(slices.Values(rw.endedCustomers)))
	rw.CountEnded(func() {
		for ref := range ts.Forest.Walk {
			if c := ts.Budgets.Chain(ts.Forest.Token(ref).Budget(), 0).Customer(); c != nil {
				if _, found := slices.BinarySearch(ended, c.ID); found {
					ts.Forest.Revoke(ref)
				}
			}
		}
	})
	for _, id := range ended {
		ts.Budgets.Table.DeleteCustomer(id)
	}
}

// keepJoins is keepCustomersOfKeys for keys that have ended after their join, so that only the log names
// their customer. A key whose customer is deleted stays revoked.
func (rw *rewind) keepJoins() {
	ts, customers := &rw.Past.Tokens, map[forest.Ref]token.BudgetID{}
	for accessor, id := range ordered.All(rw.joined) {
		switch ref := ts.FindLive(core.Target{Accessor: token.Accessor(accessor)}); {
		case ref == 0 || ts.Budgets.Chain(ts.Forest.Token(ref).Budget(), 0).Customer() != nil:
		case ts.Budgets.Table.Has(id):
			customers[ref] = id
		default:
			ts.Forest.Revoke(ref)
		}
	}
	if len(customers) > 0 {
		ts.RejoinKeys(func(ref forest.Ref, _ budget.Chain) token.BudgetID { return customers[ref] })
	}
}
