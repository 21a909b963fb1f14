package customer

import (
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of the tree that one JoinCustomer moves.
const (
	MaxJoiningTokens = 256
	maxJoiningBytes  = 1 << 20
)

// JoinCustomer makes an existing key and its descendants tokens of a customer, with its name in their
// metadata. Their own budgets then lie inside that of the customer. Result.Count is the number of
// tokens that have joined, 0 if the key belongs to that customer already.
type JoinCustomer struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Key    token.Accessor `cbor:"2,keyasint"`
	ID     token.BudgetID `cbor:"3,keyasint"` // as in PutCustomer
	Name   string         `cbor:"4,keyasint"`
	// Plan is that of a new customer. Without it, the customer must exist.
	Plan string `cbor:"5,keyasint,omitempty"`
}

func (*JoinCustomer) Kind() core.Kind                  { return KindJoinCustomer }
func (*JoinCustomer) Scoped()                          {}
func (c *JoinCustomer) Sender() core.Caller            { return c.Caller }
func (*JoinCustomer) Needs() core.Requirement          { return core.NeedsCustomers }
func (*JoinCustomer) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

// joiningTree is the tree of a key that joins a customer.
type joiningTree struct {
	all     []forest.Ref   // parents before their children
	refs    []forest.Ref   // the tokens that are not yet in the budget of the customer
	records []token.Record // with the name of the customer
	// outermost lists the budgets that get the customer as their parent.
	outermost []budget.Budget
}

func (c *JoinCustomer) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ts, b := &m.Tokens, &m.Tokens.Budgets
	if r, ok := checkOperator(b, x); !ok {
		return r
	}
	key := x.ResolveToken(m, core.Target{Accessor: c.Key})
	id, exists := x.ResolveCustomer(m, c.ID)
	switch r, ok := b.CheckName(id, c.Name); {
	case !ok:
		return r
	case key == 0:
		return core.Refuse(core.NotFound, refusal.TokenNotFound)
	case !exists && c.Plan == "":
		return core.Refuse(core.Invalid, refusal.CustomerNeedsPlan, c.Name)
	case !exists && b.Plan(c.Plan) == nil:
		return core.Refuse(core.Invalid, refusal.PlanNotFound, c.Plan)
	}
	tree, r := c.collect(ts, id, key, x.Caller)
	if r.Code != 0 || len(tree.refs) == 0 {
		return r
	}
	plan, keys := b.Plan(c.Plan), uint64(len(tree.refs))
	if a, ok := b.Account(id, 0); ok {
		plan, keys = a.Plan, keys+a.Budget.Tokens
	}
	if plan.MaxKeys > 0 && keys > plan.MaxKeys {
		return core.Refuse(core.Invalid, refusal.TooManyJoiningKeys, c.Name, keys, plan.Name, plan.MaxKeys)
	}
	if !exists {
		b.Table.AddCustomer(id, c.Name, c.Plan, m.Date())
	}
	for _, outer := range tree.outermost {
		b.Table.Enclose(outer.ID, id)
	}
	for i, ref := range tree.refs {
		ts.Forest.SetCustomer(ref, id, tree.records[i].Meta)
		m.Meta.Events.AddToken(core.EventTokenRenewed, core.CauseKey, ts.Forest.Token(ref)) // clients drop what they cached
	}
	ts.CoverChangedTree(tree.all)
	m.RecordJoin(tree.records)
	m.Meta.Events.Add(b.Event(core.EventBudgetChanged, id))
	return core.Result{Count: uint64(len(tree.refs))}
}

func (c *JoinCustomer) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.FromPresent, func(rw *rewind) {
		rw.joined = ordered.Put(rw.joined, string(c.Key), c.ID, 0)
	})
}

// collect returns the tokens that join the customer id with key, or a refusal.
func (c *JoinCustomer) collect(
	ts *core.Tokens, id token.BudgetID, key, caller forest.Ref,
) (tree joiningTree, r core.Result) {
	refs, ok := ts.Forest.SubtreesWithin([]forest.Ref{key}, MaxJoiningTokens)
	size, members := 0, map[token.BudgetID]uint64{}
	for _, ref := range refs {
		size += new(ts.Forest.Token(ref).Copy()).Size()
	}
	if !ok || size > maxJoiningBytes {
		return tree, core.Refuse(core.Invalid, refusal.JoiningTreeTooLarge, MaxJoiningTokens, maxJoiningBytes)
	}
	tree.all = refs
	for _, ref := range refs {
		rec := ts.Forest.Record(ref)
		chain := ts.Budgets.Chain(rec.Budget, 0)
		switch customer := chain.Customer(); {
		case customer != nil && customer.ID == id:
			continue
		case customer != nil || core.NamesAnotherCustomer(&rec, c.Name):
			return tree, core.Refuse(core.Invalid, refusal.KeyOfAnotherCustomer, string(rec.Accessor))
		case ref == caller || !core.CanBeKey(&rec):
			return tree, core.Refuse(core.Invalid, refusal.TokenIsNoKey, string(rec.Accessor))
		case len(chain) == budget.MaxDepth:
			return tree, core.Refuse(core.Invalid, refusal.BudgetsTooDeep, budget.MaxDepth)
		case len(chain) > 0:
			outer := chain[len(chain)-1]
			if members[outer.ID]++; members[outer.ID] == 1 {
				tree.outermost = append(tree.outermost, outer)
			}
		}
		rec.Meta = core.WithCustomer(rec.Meta, c.Name)
		if r, ok := ts.CheckRoom(&rec); !ok {
			return tree, r
		}
		if r, ok := ts.CheckNewMetadata(ref, &rec); !ok {
			return tree, r
		}
		tree.refs, tree.records = append(tree.refs, ref), append(tree.records, rec)
	}
	for _, outer := range tree.outermost {
		if members[outer.ID] != outer.Tokens { // the others would be billed to the customer
			return tree, core.Refuse(core.Invalid, refusal.JoiningBudgetShared, outer.ID)
		}
	}
	return tree, core.Result{}
}
