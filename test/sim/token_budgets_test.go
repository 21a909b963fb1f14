package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	book "github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// modelBudget keeps every payment, and counts those of the present period when it is asked.
type modelBudget struct {
	id             token.BudgetID
	limits         budget.Limits
	payments       []token.Instant // one for each unit
	forgiven       []token.Instant // the payments before a reset
	customer, plan string          // "" unless it is the budget of a customer
}

func (b *modelBudget) spent(now token.Instant) (n uint64) {
	period := map[budget.Refill]string{budget.Hourly: "2006-01-02 15", budget.Daily: "2006-01-02", budget.Monthly: "2006-01"}[b.limits.Refill]
	for _, at := range b.payments {
		if at.Time().Format(period) == now.Time().Format(period) {
			n++
		}
	}
	return n
}

// closedPeriods groups all payments by the end of their period.
func (b *modelBudget) closedPeriods(now token.Instant) (closed []budget.Period) {
	for _, at := range slices.Concat(b.forgiven, b.payments) {
		switch end := b.limits.Refill.After(at); {
		case end > now:
		case len(closed) > 0 && closed[len(closed)-1].End == end:
			closed[len(closed)-1].Requests++
		default:
			closed = append(closed, budget.Period{End: end, Requests: 1})
		}
	}
	return closed[max(0, len(closed)-int(b.limits.KeptPeriods)):]
}

// budgetedToken is a token of the model with all its budgets, the nearest first.
type budgetedToken struct {
	modelToken
	budgets []*modelBudget
	keys    map[byte]bool // the idempotency keys of its answered requests
}

// budgetRun simulates trees with token budgets (P12). It has commands of its own, because the random
// commands of Run would seldom empty a budget.
type budgetRun struct {
	*run
	r       *rand.Rand
	tokens  []*budgetedToken // the first is the root token
	results map[fsm.Code]int

	plans     map[string]budget.Limits
	customers map[string]*modelBudget
}

func TestTokenBudgetsAgreeWithAModel(t *testing.T) {
	results := map[fsm.Code]int{}
	for seed := range uint64(4) {
		m := newModel()
		b := &budgetRun{run: &run{machine: fsm.New(), model: m, gen: newGenerator(seed, m)}, r: rand.New(rand.NewPCG(seed, 12)), results: results}
		if err := b.simulate(250); err != nil {
			t.Fatalf("seed %d, entry %d: %v", seed, b.index, err)
		}
	}
	for _, code := range []fsm.Code{0, fsm.TooMany, fsm.Replayed, fsm.Invalid, fsm.Forbidden} {
		if results[code] == 0 {
			t.Errorf("no command had the code %d: %v", code, results)
		}
	}
}

func (b *budgetRun) simulate(steps int) error {
	if err := b.start(); err != nil {
		return err
	}
	b.tokens = []*budgetedToken{{modelToken: *b.model.tokens[b.gen.root]}}
	if err := b.applyAndCompare(&fsm.SetClusterVersion{Version: fsm.ClusterVersion}, 0); err != nil {
		return err
	}
	if err := b.definePlans(); err != nil {
		return err
	}
	for range steps {
		if b.r.IntN(15) == 0 {
			b.model.at = b.model.at.Add([]time.Duration{25 * time.Minute, 9 * time.Hour, 12 * 24 * time.Hour}[b.r.IntN(3)])
			for _, n := range b.tokens {
				n.keys = nil // the generator uses other keys from now on
			}
		}
		if err := b.applyAndCompare(b.next()); err != nil {
			return err
		}
	}
	return b.replay()
}

// next returns a random command and the code of its result, and applies it to the model.
func (b *budgetRun) next() (fsm.Command, fsm.Code) {
	n := b.tokens[max(0, len(b.tokens)-1-b.r.IntN(8))]
	kind := b.r.IntN(20)
	if kind == 0 || len(b.tokens) == 1 {
		n, kind = b.tokens[0], 0
	}
	caller := fsm.Caller{Token: n.rec.Hash, Epoch: b.machine.Epoch()}
	switch {
	case !n.alive(b.model.at):
		return &fsm.UseToken{Caller: caller}, fsm.Forbidden
	case kind < 6 && n.rec.NumUses == 0:
		return b.create(n, caller)
	case kind < 11:
		return &fsm.UseToken{Caller: caller}, b.pay(n, 1, true)
	case kind < 14 && n.rec.NumUses == 0 && len(n.budgets) > 0:
		return b.useOnce(n, caller)
	case kind < 17 && len(n.budgets) > 0:
		c := &fsm.SpendBudget{Caller: caller, Cost: b.r.Uint64N(4), Use: b.r.IntN(2) == 0}
		return c, b.pay(n, c.Cost, c.Use)
	case kind == 17 && len(n.budgets) > 0:
		return b.resize(n.budgets[b.r.IntN(len(n.budgets))])
	case kind == 18 && n != b.tokens[0]:
		for _, child := range b.tokens {
			if child.parent == &n.modelToken {
				child.parent = nil
			}
		}
		n.revoked = true
		return &fsm.RevokeOrphan{Caller: caller, Target: fsm.Target{Token: n.rec.Hash}}, 0
	case n != b.tokens[0]:
		n.revoked = true
		return &fsm.RevokeToken{Caller: caller, Target: fsm.Target{Token: n.rec.Hash}}, 0
	}
	return &fsm.Tick{}, 0
}

// pay takes cost units from all budgets of n and perhaps a use, or nothing.
func (b *budgetRun) pay(n *budgetedToken, cost uint64, use bool) fsm.Code {
	for _, mb := range n.budgets {
		if mb.limits.Requests > 0 && cost > 0 && mb.spent(b.model.at)+cost > mb.limits.Requests {
			return fsm.TooMany
		}
	}
	for _, mb := range n.budgets {
		if mb.limits.Requests > 0 || mb.customer != "" {
			mb.payments = append(mb.payments, slices.Repeat([]token.Instant{b.model.at}, int(cost))...)
		}
	}
	if use && n.rec.NumUses > 0 {
		n.rec.UsesLeft--
		n.revoked = n.rec.UsesLeft == 0
	}
	return 0
}

// living counts the tokens of a budget.
func (b *budgetRun) living(mb *modelBudget) (count uint64) {
	for _, n := range b.tokens {
		if n.alive(b.model.at) && slices.Contains(n.budgets, mb) {
			count++
		}
	}
	return count
}

func (b *budgetRun) create(creator *budgetedToken, caller fsm.Caller) (fsm.Command, fsm.Code) {
	number := uint64(len(b.tokens))
	c := &fsm.CreateToken{Caller: caller, Token: token.Record{
		Hash: hashOf(number), Accessor: accessorOf(number), Type: token.Service, Path: "auth/token/create", Policies: []string{policy.Root},
	}}
	n := &budgetedToken{budgets: creator.budgets}
	var customer *modelBudget
	if b.r.IntN(4) == 0 || len(creator.budgets) == 0 && b.r.IntN(3) == 0 {
		if customer = b.issueToCustomer(c); len(n.budgets) == 0 {
			n.budgets = []*modelBudget{customer}
		}
	}
	outer := n.budgets
	if b.r.IntN(4) != 0 {
		c.Token.Parent, n.parent = caller.Token, &creator.modelToken
	}
	if b.r.IntN(5) == 0 {
		c.Token.NumUses = 1 + b.r.Uint32N(3)
	}
	for range []int{0, 0, 1, 1, 2, 5}[b.r.IntN(6)] {
		l := budget.Limits{Requests: 1 + b.r.Uint64N(20), Refill: budget.Refill(b.r.IntN(4)), Tokens: b.r.Uint64N(2) * b.r.Uint64N(6)}
		if l.Tokens > 0 && b.r.IntN(2) == 0 {
			l = budget.Limits{Tokens: l.Tokens}
		}
		if l.Refill != budget.Never {
			l.WarnPercent, l.KeptPeriods = uint8(b.r.IntN(2)*50), uint8(b.r.IntN(3))
		}
		c.Budgets, n.budgets = append(c.Budgets, l), append([]*modelBudget{{limits: l}}, n.budgets...)
	}
	invalid := len(n.budgets) > budget.MaxDepth || customer != nil && !slices.Contains(outer, customer)
	full := slices.ContainsFunc(outer, func(mb *modelBudget) bool { return mb.limits.Tokens > 0 && b.living(mb) >= mb.limits.Tokens })
	switch {
	case full && !invalid || b.pay(creator, 1, false) != 0:
		return c, fsm.TooMany
	case invalid:
		return c, fsm.Invalid
	}
	if customer != nil {
		b.customers[customer.customer] = customer
	}
	n.rec = c.Token
	n.rec.UsesLeft = n.rec.NumUses
	b.tokens = append(b.tokens, n)
	return c, 0
}

// useOnce makes a read with one of two idempotency keys, which change with the time.
func (b *budgetRun) useOnce(n *budgetedToken, caller fsm.Caller) (fsm.Command, fsm.Code) {
	k := byte(b.r.IntN(2))
	var key book.Key
	copy(key[:], fmt.Sprint(k, b.model.at.Time().Unix()))
	c, err := fsm.NewOnce(key, book.Digest{}, nil, &fsm.UseToken{Caller: caller})
	switch {
	case err != nil:
		panic(err)
	case n.keys[k]:
		return c, fsm.Replayed
	case n.keys == nil:
		n.keys = map[byte]bool{}
	}
	code := b.pay(n, 1, true)
	n.keys[k] = code == 0
	return c, code
}

func (b *budgetRun) resize(mb *modelBudget) (fsm.Command, fsm.Code) {
	if mb.customer != "" {
		return b.changePlan(mb), 0
	}
	c := &fsm.ResizeBudget{Caller: fsm.Caller{Token: b.gen.root, Epoch: b.machine.Epoch()}, ID: mb.id, Reset: b.r.IntN(4) == 0}
	mb.limits.Requests, mb.limits.Tokens = 1+b.r.Uint64N(20), b.r.Uint64N(6)
	c.Requests, c.Tokens = &mb.limits.Requests, &mb.limits.Tokens
	if c.Reset {
		mb.forgiven, mb.payments = append(mb.forgiven, mb.payments...), nil
	}
	return c, 0
}

// applyAndCompare applies c twice under one sequence number, as after the loss of a leader.
func (b *budgetRun) applyAndCompare(c fsm.Command, want fsm.Code) error {
	b.seq++
	it, err := item(b.seq, c)
	if err != nil {
		return err
	}
	g := fsm.Group{Session: session, Low: b.seq, Items: []fsm.Item{it}}
	results, err := b.apply(g, g)
	if err != nil {
		return err
	}
	for _, got := range results {
		if got.Code != want || got.Stale {
			return fmt.Errorf("%T: code %d (%s) stale %v, want code %d", c, got.Code, got.Message, got.Stale, want)
		}
	}
	b.results[want]++
	if err := b.compareBudgets(); err != nil {
		return fmt.Errorf("after %T: %w", c, err)
	}
	if err := b.machine.Check(); err != nil {
		return err
	}
	return b.compareReplica()
}

func (b *budgetRun) compareBudgets() error {
	now, existing := b.model.at, map[*modelBudget]bool{}
	for i, n := range b.tokens {
		rec, alive := b.machine.Lookup(n.rec.Hash, now)
		if alive != n.alive(now) || alive && rec.UsesLeft != n.rec.UsesLeft {
			return fmt.Errorf("token %d: alive %v with %d uses, want %v with %d", i, alive, rec.UsesLeft, n.alive(now), n.rec.UsesLeft)
		}
		if !alive {
			continue
		}
		chain := b.machine.TokenBudgets().Chain(rec.Budget, now)
		if len(chain) != len(n.budgets) {
			return fmt.Errorf("token %d is in %d budgets, want %d", i, len(chain), len(n.budgets))
		}
		for j, mb := range n.budgets {
			if mb.id == 0 {
				mb.id = chain[j].ID
			}
			if got := chain[j]; got.ID != mb.id || !existing[mb] && (got.Limits != mb.limits || got.Spent != mb.spent(now) || got.Tokens != b.living(mb)) {
				return fmt.Errorf("token %d has the budget %+v, want %s with %+v, %d spent and %d tokens", i, got, mb.id, mb.limits, mb.spent(now), b.living(mb))
			}
			h, _ := b.machine.TokenBudgets().History(mb.id, now)
			if want := mb.closedPeriods(now); !slices.Equal(h.Closed, want) {
				return fmt.Errorf("the budget %s has the closed periods %v, want %v", mb.id, h.Closed, want)
			}
			existing[mb] = true
		}
	}
	for _, mb := range b.customers {
		existing[mb] = true
	}
	if got := b.machine.TokenBudgets().Len(); got != len(existing) {
		return fmt.Errorf("%d budgets, want %d", got, len(existing))
	}
	return b.compareMonths()
}
