package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// TokenBudgetVersion is the cluster version from which tokens and token roles can have budgets.
const TokenBudgetVersion = 6

// BudgetHistoryVersion is the cluster version from which a budget can warn and keep closed periods.
const BudgetHistoryVersion = 7

// NoticeOfBudgets is the subject of a notice that announces each EventBudgetLow of a budget without a plan.
const NoticeOfBudgets = "budgets"

// The events of token budgets.
const (
	// EventBudgetLow reports the first request of a period that finds a budget at its warning share.
	EventBudgetLow EventType = "budget.low"

	EventBudgetExhausted EventType = "budget.exhausted" // a request has spent the last unit
	EventBudgetChanged   EventType = "budget.changed"   // by an operator
)

// TokenBudgets bounds the requests and the living tokens of trees (P12). A token stores the ID of
// its nearest budget. Every token that it creates gets the same one, or a new one inside it, even
// if it is an orphan.
type TokenBudgets struct {
	table budget.Table
	spent uint64 // for monitoring only: a snapshot does not contain it

	meta *metadata
}

func (b *TokenBudgets) init(m *Machine) { b.meta = &m.meta }

// TokenBudgets returns the budgets of tokens.
func (m *Machine) TokenBudgets() *TokenBudgets { return &m.tokens.budgets }

// Chain returns the budget id and the enclosing ones as they are at now, nil if there is no such
// budget.
func (b *TokenBudgets) Chain(id token.BudgetID, now token.Instant) budget.Chain {
	return b.table.AppendChain(nil, id, b.meta.now(now))
}

// History returns the history of a budget as it is at now, and false if it has none.
func (b *TokenBudgets) History(id token.BudgetID, now token.Instant) (budget.History, bool) {
	return b.table.History(id, b.meta.now(now))
}

// Len returns the number of budgets.
func (b *TokenBudgets) Len() int { return b.table.Len() }

// Spent returns the units that requests have spent since the machine was made or restored.
func (b *TokenBudgets) Spent() uint64 { return b.spent }

// payingBudget returns the nearest budget that pays for the requests of t. A wrapping token is in the
// budget of its creator, who has paid for the response already.
func payingBudget(t forest.Token) token.BudgetID {
	if id := t.Budget(); id != 0 && !t.HasPolicy(policy.Wrapping) {
		return id
	}
	return 0
}

// LimitsRequestsOf reports whether a budget counts the requests of the service token h.
func (ts *Tokens) LimitsRequestsOf(h token.Hash) bool {
	if ts.budgets.Len() == 0 {
		return false
	}
	ref := ts.forest.Find(h)
	var buffer [budget.MaxDepth]budget.Budget
	return ref != 0 && ts.budgets.table.AppendChain(buffer[:0], payingBudget(ts.forest.Token(ref)), 0).LimitsRequests()
}

// HasDead reports whether tokens that are dead at now still count in their budgets, because they are
// not reclaimed yet.
func (ts *Tokens) HasDead(now token.Instant) bool {
	f := ts.forest
	return f.Pending() || f.PrefixRevocationPending() || f.SetRevocations().Pending() || f.NextDue(now) != 0
}

// create calls insert to add the token rec inside the budget of its creator, which may be 0. Before,
// it opens a budget for each of the limits that is not zero, the outermost first, and sets
// rec.Budget.
func (b *TokenBudgets) create(
	rec *token.Record, creator token.BudgetID, limits []budget.Limits, insert func() Result,
) Result {
	if rec.Budget = creator; creator == 0 && len(limits) == 0 {
		return insert()
	}
	limits = slices.DeleteFunc(slices.Clone(limits), budget.Limits.IsZero)
	for _, l := range limits {
		if r, ok := b.checkLimits(l); !ok {
			return r
		}
	}
	if len(b.Chain(creator, 0))+len(limits) > budget.MaxDepth {
		return refuse(Invalid, refusal.BudgetsTooDeep, budget.MaxDepth)
	}
	if r, ok := b.checkRoom(creator); !ok {
		return r
	}
	for _, l := range limits {
		rec.Budget = b.table.Open(rec.Accessor, rec.Budget, l, b.meta.at)
	}
	r := insert()
	if r.Code != 0 {
		b.table.CountTokens(rec.Budget, 0) // removes the new budgets
	}
	return r
}

// checkLimits returns a refusal and false if the cluster cannot store l.
func (b *TokenBudgets) checkLimits(l budget.Limits) (r Result, ok bool) {
	switch {
	case !l.IsZero() && !b.meta.supports(TokenBudgetVersion):
		return refuse(Invalid, refusal.BudgetsUnsupported, TokenBudgetVersion), false
	case l.HasHistory() && !b.meta.supports(BudgetHistoryVersion):
		return refuse(Invalid, refusal.BudgetsUnsupported, BudgetHistoryVersion), false
	case l.HasHistory() && !l.Valid():
		return refuse(Invalid, refusal.InvalidBudgetHistory, budget.MaxKeptPeriods), false
	case !l.Valid():
		return refuse(Invalid, refusal.InvalidTokenBudget, uint64(budget.MaxLimit)), false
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
		return refuse(TooMany, refusal.CustomerKeysFull, a.Name, full.ID, a.Plan.MaxKeys, a.Plan.Name), false
	}
	return refuse(TooMany, refusal.BudgetTokensFull, full.ID, full.Limits.Tokens), false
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

func (*ResizeBudget) Kind() Kind       { return KindResizeBudget }
func (c *ResizeBudget) caller() Caller { return c.Caller }

func (c *ResizeBudget) growth(*Machine) growth {
	if c.WarnPercent == nil && c.KeptPeriods == nil {
		return noGrowth
	}
	return ordinaryGrowth
}

// apply refuses a caller that is in the budget itself, whatever its policies: it would escape.
func (c *ResizeBudget) apply(m *Machine, x *applyContext) Result {
	b := &m.tokens.budgets
	chain := b.Chain(c.ID, 0)
	switch {
	case len(chain) == 0:
		return refuse(NotFound, refusal.BudgetNotFound, c.ID)
	case slices.ContainsFunc(b.Chain(x.budget, 0), func(own budget.Budget) bool { return own.ID == c.ID }):
		return refuse(Invalid, refusal.OwnBudget, c.ID)
	case chain[0].Plan != 0:
		return refuse(Invalid, refusal.BudgetOfCustomer, c.ID, b.table.Customer(c.ID).Name)
	}
	l := chain[0].Limits
	setIfPresent(&l.Requests, c.Requests)
	setIfPresent(&l.Tokens, c.Tokens)
	if l.Requests == 0 {
		l.Refill = budget.Never
	}
	setIfPresent(&l.Refill, c.Refill)
	setIfPresent(&l.WarnPercent, c.WarnPercent)
	setIfPresent(&l.KeptPeriods, c.KeptPeriods)
	if r, ok := b.checkLimits(l); !ok {
		return r
	}
	b.table.Resize(c.ID, l, c.Reset, x.at)
	m.meta.events.add(b.event(EventBudgetChanged, c.ID))
	return Result{}
}

// link counts the tokens of a snapshot.
func (b *TokenBudgets) link(r *Restorer) error {
	if err := b.table.CheckLinks(); err != nil {
		return err
	}
	for id := range r.machine.tokens.forest.BudgetMembers {
		b.table.CountTokens(id, 1)
	}
	return nil
}

func (b *TokenBudgets) check(m *Machine) error {
	if b.Len() > 0 && !m.meta.supports(TokenBudgetVersion) {
		return fmt.Errorf("token budgets at cluster version %d", m.meta.version)
	}
	if b.table.NumHistories() > 0 && !m.meta.supports(BudgetHistoryVersion) {
		return fmt.Errorf("histories of budgets at cluster version %d", m.meta.version)
	}
	if b.table.NumPlans() > 0 && !m.meta.supports(CustomerVersion) {
		return fmt.Errorf("plans at cluster version %d", m.meta.version)
	}
	if err := b.table.CheckLinks(); err != nil {
		return err
	}
	return b.table.CheckTokens(m.tokens.forest.BudgetMembers)
}

// merge keeps the present limits and spent requests of the budgets that still exist, so that a
// restore refills none of them. It keeps all plans and customers, whose usage may not be billed yet,
// and the customer of each key.
func (b *TokenBudgets) merge(mg *restoreMerge) {
	if !mg.preview {
		b.table.KeepFrom(&mg.present.tokens.budgets.table)
		mg.restored.tokens.keepCustomersOfKeys(&mg.present.tokens)
	}
}

func (b *TokenBudgets) memory() []memoryCount {
	return []memoryCount{{"token_budgets", b.table.Footprint}, {"customers", b.table.CustomerFootprint}}
}

// The kinds of the snapshot rows of token budgets.
const (
	RowTokenBudget   RowKind = 145
	RowPlan          RowKind = 146
	RowCustomer      RowKind = 147
	RowBudgetHistory RowKind = 148
)

func (b *TokenBudgets) rowTypes(*Restorer) []rowType {
	return []rowType{
		{RowTokenBudget, "token_budgets", decoding(b.table.Restore)},
		{RowPlan, "plans", decoding(b.table.RestorePlan)},
		{RowCustomer, "customers", decoding(b.table.RestoreCustomer)},
		{RowBudgetHistory, "budget_histories", decoding(b.table.RestoreHistory)},
	}
}

// frozenBudgets is an immutable copy of the token budgets.
type frozenBudgets struct{ budget.Frozen }

func (b *TokenBudgets) freeze(*Machine) frozenArea { return frozenBudgets{b.table.Freeze()} }

func (f frozenBudgets) rows() []rowSet {
	return []rowSet{
		rowsFrom(RowTokenBudget, f.All), rowsOf(RowPlan, f.Plans()), rowsFrom(RowCustomer, f.Customers),
		rowsFrom(RowBudgetHistory, f.Histories),
	}
}

// dueBudgets is DueExpiries for a notice of customers or budgets. The deadline is the end of the period, so
// each budget is announced once in it.
func (f *Frozen) dueBudgets(n *NoticeState, now token.Instant) (due []Expiry) {
	add := func(id token.BudgetID, lowUntil token.Instant) {
		if lowUntil > max(f.header.At, now) {
			due = append(due, Expiry{token.Accessor(id.String()), lowUntil})
		}
	}
	if budgets := frozenOf[frozenBudgets](f); n.Certificates.Subject == NoticeOfCustomers {
		for c := range budgets.Customers {
			add(c.ID, c.LowUntil)
		}
	} else {
		for h := range budgets.Histories {
			add(h.ID, h.LowUntil)
		}
	}
	return slices.DeleteFunc(due, n.hasSent)
}

// portable leaves the budgets out, because merge replaces their figures.
func (frozenBudgets) portable() frozenArea { return nil }
