package fsm

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// test/sim compares the spending and the counting of tokens with a model.

// createWithBudget makes a child of parent with new budgets.
func (b *fixture) createWithBudget(parent token.Hash, limits ...budget.Limits) token.Record {
	b.Helper()
	c := b.createCommand(parent, nil)
	c.Budgets = limits
	return *b.mustApply(c).Token
}

func TestTokenBudgetsNeedTheirVersion(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.TokenBudgetVersion - 1})
	c := b.createCommand(b.root, nil)
	c.Budgets = []budget.Limits{{Requests: 1}}
	b.wantRefused(core.Invalid, "need cluster version", c)
	b.wantRefused(core.Invalid, "need cluster version", &core.PutRole{Caller: b.as(b.root), Role: role.Role{Name: "r", Budget: c.Budgets[0]}})
}

// Sessions keep results, so the replicas of two releases must make the same one.
func TestSpendingReturnsTheCallerUntilItsVersion(t *testing.T) {
	for version, want := range map[uint32]bool{core.briefSpendingVersion - 1: true, core.briefSpendingVersion: false} {
		b := newFixture(t)
		b.mustApply(&core.SetClusterVersion{Version: version})
		key := b.createWithBudget(b.root, budget.Limits{Requests: 5})
		r := b.mustApply(&core.SpendBudget{Caller: b.as(key.Hash), Cost: 2})
		if left := r.Budgets()[0].RequestsLeft(); (r.Caller != nil) != want || left != 3 {
			t.Errorf("version %d: got the caller %v and %d units, want a caller %v and 3", version, r.Caller, left, want)
		}
	}
}

func TestTokenCannotClaimAnotherBudget(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	small, large := b.createWithBudget(b.root, budget.Limits{Requests: 5}), b.createWithBudget(b.root, budget.Limits{Requests: 500})
	for _, claimed := range []token.BudgetID{0, large.Budget} {
		child := b.createToken(small.Hash, func(rec *token.Record) { rec.Budget = claimed })
		if got := mustLookup(b, child).Budget; got != small.Budget {
			t.Errorf("a child that claims the budget %q has %q, want %q", claimed, got, small.Budget)
		}
	}
}

func TestRefusedTokenLeavesNoBudget(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	parent := b.createWithBudget(b.root, budget.Limits{Tokens: 5})
	c := b.createCommand(parent.Hash, func(rec *token.Record) { rec.Hash = parent.Hash })
	c.Budgets = []budget.Limits{{Requests: 1}, {Tokens: 1}}
	b.wantRefused(core.Invalid, "duplicate", c)
	if n := b.m.TokenBudgets().Len(); n != 1 {
		t.Errorf("%d budgets, want 1", n)
	}
}

func TestRestoreRefillsNoTokenBudget(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	kept, ended := b.createWithBudget(b.root, budget.Limits{Requests: 5}), b.createWithBudget(b.root, budget.Limits{Requests: 5})
	b.mustApply(&core.UseToken{Caller: b.as(ended.Hash)})
	backup := b.clone()
	b.mustApply(&core.UseToken{Caller: b.as(kept.Hash)})
	b.mustApply(&core.ResizeBudget{Caller: b.as(b.root), ID: kept.Budget, Requests: new(uint64(3))})
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: ended.Hash}})
	backup.MergeClusterState(b.m)
	b.m = backup
	b.check()
	for id, want := range map[token.BudgetID]uint64{kept.Budget: 2, ended.Budget: 4} {
		if got := b.m.TokenBudgets().Chain(id, b.at)[0].RequestsLeft(); got != want {
			t.Errorf("the budget %s has %d requests left, want %d", id, got, want)
		}
	}
}

func TestTokenBudgetEvents(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	rec := b.createWithBudget(b.root, budget.Limits{Requests: 2})
	use := &core.UseToken{Caller: b.as(rec.Hash)}
	var got []core.EventType
	for _, c := range []core.Command{use, use, use, &core.ResizeBudget{Caller: b.as(b.root), ID: rec.Budget, Reset: true}} {
		b.apply(c)
		for _, e := range b.m.Events() {
			if got = append(got, e.Type); e.Detail.Budget != rec.Budget.String() {
				t.Errorf("%s names the budget %q, want %s", e.Type, e.Detail.Budget, rec.Budget)
			}
		}
	}
	if want := []core.EventType{core.EventBudgetExhausted, core.EventBudgetChanged}; !slices.Equal(got, want) {
		t.Errorf("events %v, want %v", got, want)
	}
}

// Tokens with many keys have an index into their properties, which must skip the budget too.
func TestBudgetIsNoPartOfTheLogin(t *testing.T) {
	b := newFixture(t)
	b.upgradeCluster()
	parent := b.createWithBudget(b.root, budget.Limits{Tokens: 5})
	child := b.createToken(parent.Hash, func(rec *token.Record) {
		rec.Meta = map[string]string{}
		for _, key := range numbered("key", 100) {
			rec.Meta[key] = key
		}
	})
	for _, h := range []token.Hash{parent.Hash, child} {
		stored := b.m.Tokens.Forest.Token(b.m.Tokens.Forest.Find(h))
		if !stored.Login().IsZero() || !mustLookup(b, h).Login.IsZero() || stored.Budget() != parent.Budget {
			t.Errorf("login %+v and budget %s, want none and %s", stored.Login(), stored.Budget(), parent.Budget)
		}
	}
}

// createBudgets makes a token with the longest chain of budgets.
func (c *largeState) createBudgets() *token.Record {
	create := c.createCommand(c.root, nil)
	create.Budgets = slices.Repeat([]budget.Limits{{Requests: 5}}, budget.MaxDepth)
	return c.applyEntry(create)[0].Token
}
