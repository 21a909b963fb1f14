package core

import (
	"maps"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// keepCustomersOfKeys puts each restored key into the customer that it has joined since the
// snapshot, so that a restore takes no key out of its customer. The restored tokens in the tree or
// the budget of such a key join too, and are revoked if they cannot. All present customers must
// exist in ts. It reads every token.
func (ts *Tokens) keepCustomersOfKeys(present *Tokens) {
	if present.Budgets.Table.NumCustomers() == 0 {
		return
	}
	ts.RejoinKeys(func(ref forest.Ref, chain budget.Chain) token.BudgetID {
		return present.customerSince(ts.Forest.Token(ref).Hash(), chain)
	})
}

// RejoinKeys puts each token, with its descendants, into the customer that customerOf returns for
// it, unless that is 0. It revokes the tokens that cannot join.
func (ts *Tokens) RejoinKeys(customerOf func(forest.Ref, budget.Chain) token.BudgetID) {
	var keys []forest.Ref
	customers := map[forest.Ref]token.BudgetID{}
	tooDeep := map[token.BudgetID]bool{} // outermost budgets that no customer can enclose
	for ref := range ts.Forest.Walk {
		chain := ts.Budgets.Chain(ts.Forest.Token(ref).Budget(), 0)
		if id := customerOf(ref, chain); id != 0 {
			keys, customers[ref] = append(keys, ref), id
			if len(chain) == budget.MaxDepth {
				tooDeep[chain[len(chain)-1].ID] = true
			}
		}
	}
	refs, _ := ts.Forest.SubtreesWithin(keys, ts.Forest.Len()) // the keys, and then parents before children
	var refused []forest.Ref
	for _, ref := range refs {
		isKey := customers[ref] != 0
		if !isKey {
			customers[ref] = customers[ts.Forest.Parent(ref)]
		}
		mayEnclose := func(outer token.BudgetID) bool { return isKey && !tooDeep[outer] }
		if id := customers[ref]; id != 0 && ts.Forest.Alive(ref, ts.Meta.At) && !ts.rejoin(ref, id, mayEnclose) {
			refused = append(refused, ref)
		}
	}
	for _, ref := range refused {
		ts.Forest.Revoke(ref)
	}
	if len(refs) > 0 {
		ts.coverDescendants()
	}
}

// customerSince returns the customer that the token h has joined since the snapshot, and 0 if there
// is none. ts is the present state, and restored is the token's chain of budgets in the snapshot.
func (ts *Tokens) customerSince(h token.Hash, restored budget.Chain) token.BudgetID {
	var id token.BudgetID
	if restored.Customer() != nil {
		return 0
	} else if len(restored) > 0 {
		id = restored[len(restored)-1].ID
	} else if ref := ts.Forest.Find(h); ref != 0 {
		id = ts.Forest.Token(ref).Budget()
	}
	if c := ts.Budgets.Chain(id, 0).Customer(); c != nil {
		return c.ID
	}
	return 0
}

// rejoin puts a restored token into the customer id, and returns false if that is impossible.
// mayEnclose reports whether the token's outermost budget may be moved into that customer.
func (ts *Tokens) rejoin(ref forest.Ref, id token.BudgetID, mayEnclose func(outer token.BudgetID) bool) bool {
	table, rec := &ts.Budgets.Table, ts.Forest.Record(ref)
	name := table.Customer(id).Name
	if NamesAnotherCustomer(&rec, name) || !CanBeKey(&rec) {
		return false
	}
	rec.Meta = WithCustomer(rec.Meta, name)
	if _, ok := ts.CheckRoom(&rec); !ok {
		return false
	}
	if chain := ts.Budgets.Chain(rec.Budget, 0); len(chain) > 0 && chain[len(chain)-1].ID != id {
		outer := chain[len(chain)-1].ID
		if chain.Customer() != nil || !mayEnclose(outer) {
			return false
		}
		table.Enclose(outer, id)
	}
	ts.Forest.SetCustomer(ref, id, rec.Meta)
	return true
}

// CanBeKey reports whether a token may belong to a customer.
func CanBeKey(rec *token.Record) bool {
	return !rec.HasPolicy(policy.Root) && !IsWrapping(rec) && !rec.FromLogin()
}

// WithCustomer returns a copy of meta that has the name of a customer.
func WithCustomer(meta map[string]string, name string) map[string]string {
	with := map[string]string{budget.CustomerKey: name}
	maps.Copy(with, meta)
	return with
}

// NamesAnotherCustomer reports whether the metadata of rec names a customer other than name. Joining
// never replaces that value, because a lock may select the token by it. The customer in the
// creator's metadata counts too, because the holder of a key must not choose which customer pays.
func NamesAnotherCustomer(rec *token.Record, name string) bool {
	differs := func(meta map[string]string) bool {
		other, has := meta[budget.CustomerKey]
		return has && other != name
	}
	ofCreator := rec.Login.Account.Apply(nil)[budget.CustomerKey]
	inheritsAnother := rec.Inherited != nil && differs(rec.Inherited.Meta)
	creatorHasAnother := ofCreator != "" && ofCreator != name
	return differs(rec.Meta) || inheritsAnother || creatorHasAnother
}
