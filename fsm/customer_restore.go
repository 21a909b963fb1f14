package fsm

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// keepCustomersOfKeys repeats the joins since the snapshot, so that a restore takes no key out of its
// customer. The tokens that return into the tree or the budget of such a key join too, and are revoked
// if they cannot. All present customers must exist in ts. It reads every token.
func (ts *Tokens) keepCustomersOfKeys(present *Tokens) {
	if present.budgets.table.NumCustomers() == 0 {
		return
	}
	ts.rejoinKeys(func(ref forest.Ref, chain budget.Chain) token.BudgetID {
		return present.customerSince(ts.forest.Token(ref).Hash(), chain)
	})
}

// keepJoins is keepCustomersOfKeys for keys that have ended after their join, so that only the log names
// their customer. A key whose customer is deleted stays revoked.
func (ts *Tokens) keepJoins(joined map[token.Accessor]token.BudgetID) {
	customers := map[forest.Ref]token.BudgetID{}
	for _, accessor := range slices.Sorted(maps.Keys(joined)) {
		switch ref, id := ts.findLive(Target{Accessor: accessor}), joined[accessor]; {
		case ref == 0 || ts.budgets.Chain(ts.forest.Token(ref).Budget(), 0).Customer() != nil:
		case ts.budgets.table.Has(id):
			customers[ref] = id
		default:
			ts.forest.Revoke(ref)
		}
	}
	if len(customers) > 0 {
		ts.rejoinKeys(func(ref forest.Ref, _ budget.Chain) token.BudgetID { return customers[ref] })
	}
}

// rejoinKeys puts each token for which customerOf is not 0 into that customer, with its descendants.
func (ts *Tokens) rejoinKeys(customerOf func(forest.Ref, budget.Chain) token.BudgetID) {
	var keys []forest.Ref
	customers := map[forest.Ref]token.BudgetID{}
	tooDeep := map[token.BudgetID]bool{} // outermost budgets that no customer can enclose
	for ref := range ts.forest.Walk {
		chain := ts.budgets.Chain(ts.forest.Token(ref).Budget(), 0)
		if id := customerOf(ref, chain); id != 0 {
			keys, customers[ref] = append(keys, ref), id
			if len(chain) == budget.MaxDepth {
				tooDeep[chain[len(chain)-1].ID] = true
			}
		}
	}
	refs, _ := ts.forest.SubtreesWithin(keys, ts.forest.Len()) // the keys, and then parents before children
	var refused []forest.Ref
	for _, ref := range refs {
		isKey := customers[ref] != 0
		if !isKey {
			customers[ref] = customers[ts.forest.Parent(ref)]
		}
		mayEnclose := func(outer token.BudgetID) bool { return isKey && !tooDeep[outer] }
		if id := customers[ref]; id != 0 && ts.forest.Alive(ref, ts.meta.at) && !ts.rejoin(ref, id, mayEnclose) {
			refused = append(refused, ref)
		}
	}
	for _, ref := range refused {
		ts.forest.Revoke(ref)
	}
}

// customerSince returns the customer that a restored token with that chain has joined since the snapshot,
// and 0 if there is none.
func (ts *Tokens) customerSince(h token.Hash, restored budget.Chain) token.BudgetID {
	var id token.BudgetID
	if restored.Customer() != nil {
		return 0
	} else if len(restored) > 0 {
		id = restored[len(restored)-1].ID
	} else if ref := ts.forest.Find(h); ref != 0 {
		id = ts.forest.Token(ref).Budget()
	}
	if c := ts.budgets.Chain(id, 0).Customer(); c != nil {
		return c.ID
	}
	return 0
}

// rejoin puts a restored token into the customer id, and returns false if that is impossible. mayEnclose
// reports whether an outermost budget belongs into that customer.
func (ts *Tokens) rejoin(ref forest.Ref, id token.BudgetID, mayEnclose func(outer token.BudgetID) bool) bool {
	table, rec := &ts.budgets.table, ts.forest.Record(ref)
	name := table.Customer(id).Name
	if namesAnotherCustomer(&rec, name) || !canBeKey(&rec) {
		return false
	}
	rec.Meta = withCustomer(rec.Meta, name)
	if _, ok := ts.checkRoom(&rec); !ok {
		return false
	}
	if chain := ts.budgets.Chain(rec.Budget, 0); len(chain) > 0 && chain[len(chain)-1].ID != id {
		outer := chain[len(chain)-1].ID
		if chain.Customer() != nil || !mayEnclose(outer) {
			return false
		}
		table.Enclose(outer, id)
	}
	ts.forest.SetCustomer(ref, id, rec.Meta)
	return true
}
