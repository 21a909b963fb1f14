package fsm

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// CostOf returns the units that the budget of its caller must have left for c. An empty budget must
// end nothing and must not keep anything alive, so revocations and a token's own renewal are free.
func CostOf(c Command) uint64 {
	switch c := c.(type) {
	case *SpendBudget, *RevokeLease: // SpendBudget pays its own cost
		return 0
	case *RenewToken:
		if c.Target.Token == c.Caller.Token && !c.Caller.Token.IsZero() {
			return 0
		}
	case *Unwrap, *MoveMount: // they revoke tokens only as a side effect
		return 1
	}
	if _, ok := c.(authorized); !ok || traitsOf(c).revokesOthers {
		return 0
	}
	return 1 + uint64(traitsOf(c).extra)
}

// applyAndSpend applies the command of a caller with a budget, if all its budgets can pay. As with
// uses, a refused command is paid for, and the first of two commands is not.
func (m *Machine) applyAndSpend(c Command, x *applyContext) Result {
	b := &m.tokens.budgets
	var buffer [budget.MaxDepth]budget.Budget
	chain, cost := b.table.AppendChain(buffer[:0], x.budget, x.at), CostOf(c)
	if short := chain.Short(cost); short != nil {
		return RefuseSpending(short, cost, x.at)
	}
	x.paying = true
	r := m.applyIfSupported(c, x)
	if cost == 0 || r.Stale || r.retryable() || traitsOf(c).uncharged {
		return r
	}
	if _, isImport := c.(*ImportKeys); isImport && m.meta.supports(KeyRightsVersion) {
		cost = importCost(&r)
	}
	m.tokens.spend(chain, cost, x)
	if _, isRead := c.(*UseToken); isRead {
		return m.tokens.describeSpender(chain, x)
	}
	return r
}

// spend takes cost units from the budgets of the caller.
func (ts *Tokens) spend(chain budget.Chain, cost uint64, x *applyContext) {
	if cost == 0 || !chain.LimitsRequests() {
		return
	}
	ts.budgets.table.Spend(chain, cost)
	ts.budgets.spent += cost
	caller := func() token.Accessor {
		if x.caller == 0 {
			return ""
		}
		return token.Accessor(strings.Clone(string(ts.forest.Record(x.caller).Accessor))) // it shares the token's texts
	}
	for i := range chain {
		b := &chain[i]
		if ts.budgets.table.MarkLow(b, caller) {
			ts.addSpendingEvent(EventBudgetLow, b.ID, x)
		}
		if b.Limits.Requests > 0 && b.RequestsLeft() == 0 {
			ts.addSpendingEvent(EventBudgetExhausted, b.ID, x)
		}
	}
}

func (ts *Tokens) addSpendingEvent(typ EventType, id token.BudgetID, x *applyContext) {
	e := ts.budgets.event(typ, id)
	if x.caller != 0 {
		e.Token = ts.forest.Token(x.caller).Copy()
	}
	ts.meta.events.add(e)
}

// describeSpender returns the result of a read that was paid for. It has all that a lookup of the
// caller shows, so that its proposer need not wait for its replica.
func (ts *Tokens) describeSpender(chain budget.Chain, x *applyContext) Result {
	r := budgetsResult(chain)
	if x.caller != 0 && !ts.forest.Token(x.caller).UseLimited() {
		r.Caller = new(ts.forest.Record(x.caller))
	}
	return r
}

// RefuseSpending returns the refusal by a budget that has less than cost units left. Result.Granted
// is the time until a refill helps, 0 if none does.
func RefuseSpending(b *budget.Budget, cost uint64, now token.Instant) Result {
	switch {
	case cost > b.Limits.Requests:
		return refuse(TooMany, refusal.CostExceedsBudget, cost, b.ID, b.Limits.Requests)
	case b.RefillAt == 0:
		return refuse(TooMany, refusal.BudgetSpent, b.ID, b.RequestsLeft(), b.Limits.Requests)
	}
	r := refuse(TooMany, refusal.BudgetSpentUntil, b.ID, b.RequestsLeft(), b.Limits.Requests,
		b.RefillAt.Time().Format(time.RFC3339))
	r.Granted = b.RefillAt.Sub(now)
	return r
}

// From briefSpendingVersion on, the result of SpendBudget has the caller only after a use. A check has
// read that record after its barrier, and every replica would copy it.
const briefSpendingVersion = 7

// SpendBudget pays for an authorization check of a caller with a budget. Like ChargeToken, it
// charges nothing and returns Replayed while the receipt for Key is valid.
type SpendBudget struct {
	Caller Caller      `cbor:"1,keyasint"`
	Cost   uint64      `cbor:"2,keyasint,omitempty"`
	Use    bool        `cbor:"3,keyasint,omitempty"` // also consume one use of a use-limited caller
	Key    receipt.Key `cbor:"4,keyasint,omitzero"`  // zero: no receipt
}

func (*SpendBudget) Kind() Kind       { return KindSpendBudget }
func (c *SpendBudget) caller() Caller { return c.Caller }
func (*SpendBudget) traits() traits   { return traits{uncharged: true} }

func (c *SpendBudget) apply(m *Machine, x *applyContext) Result {
	ts, hasKey := &m.tokens, c.Key != receipt.Key{}
	var buffer [budget.MaxDepth]budget.Budget
	chain := ts.budgets.table.AppendChain(buffer[:0], x.budget, x.at)
	switch short := chain.Short(c.Cost); {
	case len(chain) == 0:
		return refuse(Invalid, refusal.CallerWithoutBudget)
	case hasKey && ts.receipts.Has(c.Key, x.at):
		return Result{Code: Replayed}
	case short != nil:
		return RefuseSpending(short, c.Cost, x.at)
	}
	ts.spend(chain, c.Cost, x)
	r := budgetsResult(chain)
	if !m.meta.supports(briefSpendingVersion) {
		r = ts.describeSpender(chain, x)
	}
	var usedUp *receipt.UsedUp
	if c.Use && x.caller != 0 && ts.forest.Token(x.caller).UseLimited() {
		if r.Caller = ts.chargeUse(x.caller); r.Caller.UsesLeft == 0 {
			usedUp = &receipt.UsedUp{
				Record: ts.forest.Record(x.caller), Parent: m.dedup.afterDeathOf(x.caller, r.Caller).Parent,
			}
		}
		m.revokeIfUsedUp(x.caller, r.Caller)
	}
	if hasKey {
		ts.receipts.Trim(m.budget.evictingLimit())
		ts.receipts.Add(c.Key, x.at, usedUp)
	}
	return r
}
