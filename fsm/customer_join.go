package fsm

import (
	"maps"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of the tree that one JoinCustomer moves.
const (
	maxJoiningTokens = 256
	maxJoiningBytes  = 1 << 20
)

// JoinCustomer makes an existing key and its descendants tokens of a customer, with its name in their
// metadata. Their own budgets then lie inside that of the customer. Result.Count is the number of
// tokens that have joined, 0 if the key belongs to that customer already.
type JoinCustomer struct {
	Caller Caller         `cbor:"1,keyasint"`
	Key    token.Accessor `cbor:"2,keyasint"`
	ID     token.BudgetID `cbor:"3,keyasint"` // as in PutCustomer
	Name   string         `cbor:"4,keyasint"`
	// Plan is that of a new customer. Without it, the customer must exist.
	Plan string `cbor:"5,keyasint,omitempty"`
}

func (*JoinCustomer) Kind() Kind             { return KindJoinCustomer }
func (c *JoinCustomer) caller() Caller       { return c.Caller }
func (*JoinCustomer) needs() requirement     { return needsCustomers }
func (*JoinCustomer) growth(*Machine) growth { return ordinaryGrowth }

// joiningTree holds the tokens of a tree that are not yet in the budget of the customer.
type joiningTree struct {
	refs    []forest.Ref
	records []token.Record // with the name of the customer
	// outermost lists the budgets that get the customer as their parent.
	outermost []budget.Budget
}

func (c *JoinCustomer) apply(m *Machine, x *applyContext) Result {
	ts, b := &m.tokens, &m.tokens.budgets
	if r, ok := b.checkOperator(x); !ok {
		return r
	}
	key, isNew := ts.findLive(Target{Accessor: c.Key}), !b.table.Has(c.ID)
	switch r, ok := b.checkName(c.ID, c.Name); {
	case !ok:
		return r
	case key == 0:
		return refuse(NotFound, refusal.TokenNotFound)
	case isNew && c.Plan == "":
		return refuse(Invalid, refusal.CustomerNeedsPlan, c.Name)
	case isNew && b.Plan(c.Plan) == nil:
		return refuse(Invalid, refusal.PlanNotFound, c.Plan)
	}
	tree, r := c.collect(ts, key, x.caller)
	if r.Code != 0 || len(tree.refs) == 0 {
		return r
	}
	plan, keys := b.Plan(c.Plan), uint64(len(tree.refs))
	if a, exists := b.Account(c.ID, 0); exists {
		plan, keys = a.Plan, keys+a.Budget.Tokens
	}
	if plan.MaxKeys > 0 && keys > plan.MaxKeys {
		return refuse(Invalid, refusal.TooManyJoiningKeys, c.Name, keys, plan.Name, plan.MaxKeys)
	}
	if isNew {
		b.table.AddCustomer(c.ID, c.Name, c.Plan, x.at)
	}
	for _, outer := range tree.outermost {
		b.table.Enclose(outer.ID, c.ID)
	}
	for i, ref := range tree.refs {
		ts.forest.SetCustomer(ref, c.ID, tree.records[i].Meta)
		m.meta.events.addToken(EventTokenRenewed, causeKey, ts.forest.Token(ref)) // clients drop what they cached
	}
	m.recordJoin(tree.records)
	m.meta.events.add(b.event(EventBudgetChanged, c.ID))
	return Result{Count: uint64(len(tree.refs))}
}

// collect returns the tokens that join with key, or a refusal.
func (c *JoinCustomer) collect(ts *Tokens, key, caller forest.Ref) (tree joiningTree, r Result) {
	refs, ok := ts.forest.SubtreesWithin([]forest.Ref{key}, maxJoiningTokens)
	size, members := 0, map[token.BudgetID]uint64{}
	for _, ref := range refs {
		size += new(ts.forest.Token(ref).Copy()).Size()
	}
	if !ok || size > maxJoiningBytes {
		return tree, refuse(Invalid, refusal.JoiningTreeTooLarge, maxJoiningTokens, maxJoiningBytes)
	}
	for _, ref := range refs {
		rec := ts.forest.Record(ref)
		chain := ts.budgets.Chain(rec.Budget, 0)
		switch customer := chain.Customer(); {
		case customer != nil && customer.ID == c.ID:
			continue
		case customer != nil || namesAnotherCustomer(&rec, c.Name):
			return tree, refuse(Invalid, refusal.KeyOfAnotherCustomer, string(rec.Accessor))
		case ref == caller || !canBeKey(&rec):
			return tree, refuse(Invalid, refusal.TokenIsNoKey, string(rec.Accessor))
		case len(chain) == budget.MaxDepth:
			return tree, refuse(Invalid, refusal.BudgetsTooDeep, budget.MaxDepth)
		case len(chain) > 0:
			outer := chain[len(chain)-1]
			if members[outer.ID]++; members[outer.ID] == 1 {
				tree.outermost = append(tree.outermost, outer)
			}
		}
		rec.Meta = withCustomer(rec.Meta, c.Name)
		if r, ok := ts.checkRoom(&rec); !ok {
			return tree, r
		}
		tree.refs, tree.records = append(tree.refs, ref), append(tree.records, rec)
	}
	for _, outer := range tree.outermost {
		if members[outer.ID] != outer.Tokens { // the others would be billed to the customer
			return tree, refuse(Invalid, refusal.JoiningBudgetShared, outer.ID)
		}
	}
	return tree, Result{}
}

func canBeKey(rec *token.Record) bool {
	return !rec.HasPolicy(policy.Root) && !isWrapping(rec) && !rec.FromLogin()
}

// withCustomer returns a copy of meta that has the name of a customer.
func withCustomer(meta map[string]string, name string) map[string]string {
	with := map[string]string{budget.CustomerKey: name}
	maps.Copy(with, meta)
	return with
}

// namesAnotherCustomer reports whether the metadata of rec has another customer than name. Joining never
// replaces that value, because a lock may select the token by it. The customer of its creator counts too:
// the holder of a key must not choose the one that pays.
func namesAnotherCustomer(rec *token.Record, name string) bool {
	differs := func(meta map[string]string) bool {
		other, has := meta[budget.CustomerKey]
		return has && other != name
	}
	ofCreator := rec.Login.Account.Apply(nil)[budget.CustomerKey]
	return differs(rec.Meta) || rec.Inherited != nil && differs(rec.Inherited.Meta) || ofCreator != "" && ofCreator != name
}
