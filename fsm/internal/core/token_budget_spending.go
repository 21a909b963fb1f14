package core

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// CostOf returns the units that the token budget of the caller must have left to pay for c.
// Revocations and a token's own renewal are free, because an empty budget must neither prevent a
// revocation nor make a token expire.
func CostOf(c Command) uint64 {
	if p, ok := c.(Pricer); ok {
		return p.Price()
	}
	if _, ok := c.(Authorized); !ok || TraitsOf(c).RevokesOthers {
		return 0
	}
	return 1 + uint64(TraitsOf(c).Extra)
}

// applyAndSpend applies the command of a caller with a budget, if all the caller's budgets can pay.
// A refused command is paid for, just as it consumes a use. If a request has two commands, only the
// second one is paid for.
func (m *Machine) applyAndSpend(c Command, x *ApplyContext) Result {
	b := &m.Tokens.Budgets
	var buffer [budget.MaxDepth]budget.Budget
	chain := b.Table.AppendChain(buffer[:0], x.Budget, b.date(x.At))
	cost := CostOf(c)
	if short := chain.Short(cost); short != nil {
		return RefuseSpending(short, cost, b.date(x.At))
	}
	x.paying = true
	r := m.applyIfSupported(c, x)
	willBeSentAgain := r.Stale || r.retryable()
	if cost == 0 || willBeSentAgain || TraitsOf(c).Uncharged {
		return r
	}
	if p, ok := c.(ResultPricer); ok {
		cost = p.PriceOf(m, r)
	}
	m.Tokens.spend(chain, cost, x)
	if _, isRead := c.(*UseToken); isRead {
		return m.Tokens.describeSpender(chain, x)
	}
	return r
}

// spend takes cost units from the budgets of the caller.
func (ts *Tokens) spend(chain budget.Chain, cost uint64, x *ApplyContext) {
	if cost == 0 || !chain.LimitsRequests() {
		return
	}
	ts.Budgets.Table.Spend(chain, cost)
	ts.Budgets.spent += cost
	caller := func() token.Accessor {
		if x.Caller == 0 {
			return ""
		}
		return token.Accessor(strings.Clone(string(ts.Forest.Record(x.Caller).Accessor))) // it shares the token's texts
	}
	for i := range chain {
		b := &chain[i]
		if ts.Budgets.Table.MarkLow(b, caller) {
			ts.addSpendingEvent(EventBudgetLow, b.ID, x)
		}
		if b.Limits.Requests > 0 && b.RequestsLeft() == 0 {
			ts.addSpendingEvent(EventBudgetExhausted, b.ID, x)
		}
	}
}

func (ts *Tokens) addSpendingEvent(typ EventType, id token.BudgetID, x *ApplyContext) {
	e := ts.Budgets.Event(typ, id)
	if x.Caller != 0 {
		e.Token = ts.Forest.Token(x.Caller).Copy()
	}
	ts.Meta.Events.Add(e)
}

// describeSpender returns the result of a read that a budget has paid for. The result has all that a
// lookup of the caller shows, so that the proposer need not wait until its own replica has applied
// the entry.
func (ts *Tokens) describeSpender(chain budget.Chain, x *ApplyContext) Result {
	r := budgetsResult(chain)
	if x.Caller != 0 && !ts.Forest.Token(x.Caller).UseLimited() {
		r.Caller = new(ts.Forest.Record(x.Caller))
	}
	return r
}

// RefuseSpending returns the refusal by a budget that has less than cost units left. Result.Granted
// is the time until a refill helps, 0 if none does.
func RefuseSpending(b *budget.Budget, cost uint64, now token.Date) Result {
	switch {
	case cost > b.Limits.Requests:
		return Refuse(TooMany, refusal.CostExceedsBudget, cost, b.ID, b.Limits.Requests)
	case b.RefillAt == 0:
		return Refuse(TooMany, refusal.BudgetSpent, b.ID, b.RequestsLeft(), b.Limits.Requests)
	}
	r := Refuse(TooMany, refusal.BudgetSpentUntil, b.ID, b.RequestsLeft(), b.Limits.Requests,
		b.RefillAt.Time().Format(time.RFC3339))
	r.Granted = b.RefillAt.Sub(now)
	return r
}

// briefSpendingVersion is the cluster version from which the result of SpendBudget has the caller's
// record only if a use was charged. Otherwise the record is not needed, and every replica would copy
// it: the authorization check has already read it after its read barrier.
const briefSpendingVersion = 7

// SpendBudget pays for an authorization check of a caller with a budget. Like ChargeToken, it
// charges nothing and returns Replayed while the receipt for Key is valid.
type SpendBudget struct {
	Caller Caller      `cbor:"1,keyasint"`
	Cost   uint64      `cbor:"2,keyasint,omitempty"`
	Use    bool        `cbor:"3,keyasint,omitempty"` // also consume one use of a use-limited caller
	Key    receipt.Key `cbor:"4,keyasint,omitzero"`  // zero: no receipt
}

func (*SpendBudget) Kind() Kind                 { return KindSpendBudget }
func (*SpendBudget) Scoped()                    {}
func (*SpendBudget) GoingBack(*Machine) Outcome { return FromPresent }
func (c *SpendBudget) Sender() Caller           { return c.Caller }
func (*SpendBudget) Price() uint64              { return 0 } // it pays its own cost
func (*SpendBudget) Traits() Traits             { return Traits{CopiesTexts: true, Uncharged: true} }

func (c *SpendBudget) Apply(m *Machine, x *ApplyContext) Result {
	ts := &m.Tokens
	hasKey := c.Key != receipt.Key{}
	var buffer [budget.MaxDepth]budget.Budget
	chain := ts.Budgets.Table.AppendChain(buffer[:0], x.Budget, m.Date())
	switch short := chain.Short(c.Cost); {
	case len(chain) == 0:
		return Refuse(Invalid, refusal.CallerWithoutBudget)
	case hasKey && ts.Receipts.Has(c.Key, x.At):
		return Result{Code: Replayed}
	case short != nil:
		return RefuseSpending(short, c.Cost, m.Date())
	}
	ts.spend(chain, c.Cost, x)
	r := budgetsResult(chain)
	if !m.Meta.Supports(briefSpendingVersion) {
		r = ts.describeSpender(chain, x)
	}
	home := namespace.IDOfNumber(chain[0].Home) // for a batch token
	if hasKey && x.Caller != 0 {
		caller := ts.Forest.Record(x.Caller)
		home = caller.Namespace()
	}
	var usedUp *receipt.UsedUp
	if c.Use && x.Caller != 0 && ts.Forest.Token(x.Caller).UseLimited() {
		r.Caller = ts.chargeUse(x.Caller)
		if r.Caller.UsesLeft == 0 {
			usedUp = &receipt.UsedUp{
				Record: ts.Forest.Record(x.Caller), Parent: m.Dedup.afterDeathOf(x.Caller, r.Caller).Parent,
			}
		}
		m.revokeIfUsedUp(x.Caller, r.Caller)
	}
	if hasKey {
		m.addReceipt(home, c.Key, x.At, usedUp)
	}
	return r
}
