package core

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// TokenBudgetVersion is the cluster version from which tokens and token roles can have budgets.
const TokenBudgetVersion = 6

// BudgetHistoryVersion is the cluster version from which a budget can warn and keep closed periods.
const BudgetHistoryVersion = 7

// The events of token budgets.
const (
	// EventBudgetLow reports the first request in a period after which a budget has reached its
	// WarnPercent.
	EventBudgetLow EventType = "budget.low"

	EventBudgetExhausted EventType = "budget.exhausted" // a request has spent the last unit
	EventBudgetChanged   EventType = "budget.changed"   // by an operator
)

// TokenBudgets bounds the requests and the living tokens of trees (the guarantee of exact budgets,
// P12). A token stores the ID of its nearest budget. Every token that it creates, even an orphan,
// gets the same budget or a new one inside that budget.
type TokenBudgets struct {
	Table budget.Table
	spent uint64 // for monitoring only: a snapshot does not contain it

	meta     *Metadata
	calendar *token.Calendar
}

func (b *TokenBudgets) Init(m *Machine) { b.meta, b.calendar = &m.Meta, &m.calendar.Calendar }

// date returns the real time for a read at now. If now is 0, it returns the real time of the last
// entry.
func (b *TokenBudgets) date(now token.Instant) token.Date { return b.calendar.Date(b.meta.Now(now)) }

func (b *TokenBudgets) ReturnTo(now token.Date) { b.Table.ReturnTo(now) }

// TokenBudgets returns the budgets of tokens.
func (m *Machine) TokenBudgets() *TokenBudgets { return &m.Tokens.Budgets }

// Chain returns the budget id and the enclosing ones as they are at now, nil if there is no such
// budget.
func (b *TokenBudgets) Chain(id token.BudgetID, now token.Instant) budget.Chain {
	return b.Table.AppendChain(nil, id, b.date(now))
}

// OwnsBudget reports whether a namespace may read and resize the first budget of a chain, which may be empty.
// The root namespace may do that with every budget.
func OwnsBudget(in namespace.ID, chain budget.Chain) bool {
	return len(chain) > 0 && (in.Prefix() == "" || chain[0].Home == in.Number())
}

// History returns the history of a budget as it is at now, and false if it has none.
func (b *TokenBudgets) History(id token.BudgetID, now token.Instant) (budget.History, bool) {
	return b.Table.History(id, b.date(now))
}

// Len returns the number of budgets.
func (b *TokenBudgets) Len() int { return b.Table.Len() }

// Spent returns the units that requests have spent since the machine was made or restored.
func (b *TokenBudgets) Spent() uint64 { return b.spent }

// PayingBudget returns the nearest budget that pays for the requests of t, or 0. It returns 0 for a
// wrapping token, although that is in the budget of its creator, because the creator has already
// paid for the response.
func PayingBudget(t forest.Token) token.BudgetID {
	if id := t.Budget(); id != 0 && !t.HasPolicy(policy.Wrapping) {
		return id
	}
	return 0
}

// LimitsRequestsOf reports whether a budget counts the requests of the service token h.
func (ts *Tokens) LimitsRequestsOf(h token.Hash) bool {
	if ts.Budgets.Len() == 0 {
		return false
	}
	ref := ts.Forest.Find(h)
	var buffer [budget.MaxDepth]budget.Budget
	return ref != 0 && ts.Budgets.Table.AppendChain(buffer[:0], PayingBudget(ts.Forest.Token(ref)), 0).LimitsRequests()
}

// HasDead reports whether tokens that are dead at now still count in their budgets, because they are
// not reclaimed yet.
func (ts *Tokens) HasDead(now token.Instant) bool {
	f := ts.Forest
	anyRevoked := f.Pending() || f.PrefixRevocationPending() || f.SetRevocations().Pending()
	return anyRevoked || f.NextDue(now) != 0
}

// Create calls insert to add the token rec inside the budget creator, which may be 0. First it opens
// a budget for each of the limits that is not zero, the outermost first, and sets rec.Budget.
//
// scope: the token and the opened budgets are new.
func (b *TokenBudgets) Create(
	rec *token.Record, creator token.BudgetID, limits []budget.Limits, insert func() Result,
) Result {
	rec.Budget = creator
	if creator == 0 && len(limits) == 0 {
		return insert()
	}
	limits = slices.DeleteFunc(slices.Clone(limits), budget.Limits.IsZero)
	for _, l := range limits {
		if r, ok := b.checkLimits(l); !ok {
			return r
		}
	}
	if len(b.Chain(creator, 0))+len(limits) > budget.MaxDepth {
		return Refuse(Invalid, refusal.BudgetsTooDeep, budget.MaxDepth)
	}
	if r, ok := b.checkRoom(creator); !ok {
		return r
	}
	if b.meta.Prechecking {
		return insert()
	}
	for _, l := range limits {
		rec.Budget = b.Table.Open(rec.Accessor, rec.Budget, l, b.date(0))
		b.Table.SetHome(rec.Budget, rec.Namespace().Number())
	}
	r := insert()
	if r.Code != 0 {
		b.Table.CountTokens(rec.Budget, 0) // removes the new budgets
	}
	return r
}

// checkLimits returns a refusal and false if the cluster cannot store l.
func (b *TokenBudgets) checkLimits(l budget.Limits) (r Result, ok bool) {
	switch {
	case !l.IsZero() && !b.meta.Supports(TokenBudgetVersion):
		return Refuse(Invalid, refusal.BudgetsUnsupported, TokenBudgetVersion), false
	case l.HasHistory() && !b.meta.Supports(BudgetHistoryVersion):
		return Refuse(Invalid, refusal.BudgetsUnsupported, BudgetHistoryVersion), false
	case l.HasHistory() && !l.Valid():
		return Refuse(Invalid, refusal.InvalidBudgetHistory, budget.MaxKeptPeriods), false
	case !l.Valid():
		return Refuse(Invalid, refusal.InvalidTokenBudget, uint64(budget.MaxLimit)), false
	}
	return r, true
}

// checkRoom returns a refusal and false if the budget id or an enclosing one admits no further token.
func (b *TokenBudgets) checkRoom(id token.BudgetID) (r Result, ok bool) {
	full := b.Chain(id, 0).Full()
	if full == nil {
		return r, true
	}
	if a, ok := b.Account(full.ID, 0); ok {
		return Refuse(TooMany, refusal.CustomerKeysFull, a.Name, full.ID, a.Plan.MaxKeys, a.Plan.Name), false
	}
	return Refuse(TooMany, refusal.BudgetTokensFull, full.ID, full.Limits.Tokens), false
}

// ResizeBudget changes the limits of a budget. A nil field keeps its value. Lower limits end no
// token.
type ResizeBudget struct {
	Caller   Caller         `cbor:"1,keyasint"`
	ID       token.BudgetID `cbor:"2,keyasint"`
	Requests *uint64        `cbor:"3,keyasint,omitempty"`
	Tokens   *uint64        `cbor:"4,keyasint,omitempty"`
	Refill   *budget.Refill `cbor:"5,keyasint,omitempty"`
	Reset    bool           `cbor:"6,keyasint,omitempty"` // forgets the spent requests

	WarnPercent *uint8 `cbor:"7,keyasint,omitempty"`
	KeptPeriods *uint8 `cbor:"8,keyasint,omitempty"`
}

func (*ResizeBudget) Kind() Kind                 { return KindResizeBudget }
func (*ResizeBudget) Scoped()                    {}
func (*ResizeBudget) GoingBack(*Machine) Outcome { return FromPresent }
func (c *ResizeBudget) Sender() Caller           { return c.Caller }

func (c *ResizeBudget) Growth(*Machine) Growth {
	if c.WarnPercent == nil && c.KeptPeriods == nil {
		return NoGrowth
	}
	return OrdinaryGrowth
}

// Apply refuses a caller that is in the budget itself, whatever its policies, because it could lift
// its own limits.
func (c *ResizeBudget) Apply(m *Machine, x *ApplyContext) Result {
	b := &m.Tokens.Budgets
	chain := x.ResolveBudget(m, c.ID)
	switch {
	case !OwnsBudget(m.Namespaces.Reach(), chain):
		return Refuse(NotFound, refusal.BudgetNotFound, c.ID)
	case slices.ContainsFunc(b.Chain(x.Budget, 0), func(own budget.Budget) bool { return own.ID == c.ID }):
		return Refuse(Invalid, refusal.OwnBudget, c.ID)
	case chain[0].Plan != 0:
		return Refuse(Invalid, refusal.BudgetOfCustomer, c.ID, b.Table.Customer(chain[0].ID).Name)
	}
	id, l := chain[0].ID, chain[0].Limits
	SetIfPresent(&l.Requests, c.Requests)
	SetIfPresent(&l.Tokens, c.Tokens)
	if l.Requests == 0 {
		l.Refill = budget.Never
	}
	SetIfPresent(&l.Refill, c.Refill)
	SetIfPresent(&l.WarnPercent, c.WarnPercent)
	SetIfPresent(&l.KeptPeriods, c.KeptPeriods)
	if r, ok := b.checkLimits(l); !ok {
		return r
	}
	b.Table.Resize(id, l, c.Reset, m.Date())
	m.Meta.Events.Add(b.Event(EventBudgetChanged, id))
	return Result{}
}

// Link counts the tokens of a snapshot into their budgets.
func (b *TokenBudgets) Link(r *Restorer) error {
	if err := b.Table.CheckLinks(); err != nil {
		return err
	}
	for id := range r.Machine.Tokens.Forest.BudgetMembers {
		b.Table.CountTokens(id, 1)
	}
	return nil
}

func (b *TokenBudgets) Check(m *Machine) error {
	if b.Len() > 0 && !m.Meta.Supports(TokenBudgetVersion) {
		return fmt.Errorf("token budgets at cluster version %d", m.Meta.Version)
	}
	if b.Table.NumHistories() > 0 && !m.Meta.Supports(BudgetHistoryVersion) {
		return fmt.Errorf("histories of budgets at cluster version %d", m.Meta.Version)
	}
	if b.Table.NumPlans() > 0 && !m.Meta.Supports(CustomerVersion) {
		return fmt.Errorf("plans at cluster version %d", m.Meta.Version)
	}
	if err := b.Table.CheckLinks(); err != nil {
		return err
	}
	return b.Table.CheckTokens(m.Tokens.Forest.BudgetMembers)
}

func (*TokenBudgets) BelongsTo() Side { return Data }
func (*TokenBudgets) Scoped()         {}

// Merge keeps the present limits and spent requests of the budgets that still exist, so that a
// restore refills none of them. It keeps all plans and customers, whose usage may not be billed yet,
// and the customer of each key.
func (b *TokenBudgets) Merge(mg *RestoreMerge) {
	if !mg.Preview {
		b.Table.KeepFrom(&mg.Present.Tokens.Budgets.Table)
		mg.Restored.Tokens.keepCustomersOfKeys(&mg.Present.Tokens)
		if len(b.calendar.Eras()) > 0 { // a wrong clock may have dated the snapshot's periods
			b.ReturnTo(b.date(0))
		}
	}
}

func (b *TokenBudgets) Memory() []MemoryCount {
	return []MemoryCount{{"token_budgets", b.Table.Footprint}, {"customers", b.Table.CustomerFootprint}}
}

// The kinds of the snapshot rows of token budgets.
const (
	RowTokenBudget   RowKind = 145
	RowPlan          RowKind = 146
	RowCustomer      RowKind = 147
	RowBudgetHistory RowKind = 148
)

func (b *TokenBudgets) RowTypes(*Restorer) []RowType {
	return []RowType{
		NewRowType(RowTokenBudget, "token_budgets", b.Table.Restore),
		NewRowType(RowPlan, "plans", b.Table.RestorePlan),
		NewRowType(RowCustomer, "customers", b.Table.RestoreCustomer),
		NewRowType(RowBudgetHistory, "budget_histories", b.Table.RestoreHistory),
	}
}

// FrozenBudgets is an immutable copy of the token budgets.
type FrozenBudgets struct{ budget.Frozen }

func (b *TokenBudgets) Freeze(*Machine) FrozenArea { return FrozenBudgets{b.Table.Freeze()} }

func (f FrozenBudgets) Rows() []RowSet {
	return []RowSet{
		RowsFrom(RowTokenBudget, f.All), RowsOf(RowPlan, f.Plans()), RowsFrom(RowCustomer, f.Customers),
		RowsFrom(RowBudgetHistory, f.Histories),
	}
}

// Portable leaves the budgets out, because Merge replaces their figures.
func (FrozenBudgets) Portable() FrozenArea { return nil }
