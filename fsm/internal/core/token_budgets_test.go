package core_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

func TestTokenBudgetsNeedTheirVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.TokenBudgetVersion - 1})
	c := b.CreateCommand(b.Root, nil)
	c.Budgets = []budget.Limits{{Requests: 1}}
	b.WantRefused(core.Invalid, "need cluster version", c)
	b.WantRefused(core.Invalid, "need cluster version", &core.PutRole{Caller: b.As(b.Root), Role: role.Role{Name: "r", Budget: c.Budgets[0]}})
}

// Sessions keep results, so the replicas of two releases must make the same one.
func TestSpendingReturnsTheCallerUntilItsVersion(t *testing.T) {
	for version, want := range map[uint32]bool{core.BriefSpendingVersion - 1: true, core.BriefSpendingVersion: false} {
		b := fsmtest.NewFixture(t)
		b.MustApply(&core.SetClusterVersion{Version: version})
		key := b.CreateWithBudget(b.Root, budget.Limits{Requests: 5})
		r := b.MustApply(&core.SpendBudget{Caller: b.As(key.Hash), Cost: 2})
		if left := r.Budgets()[0].RequestsLeft(); (r.Caller != nil) != want || left != 3 {
			t.Errorf("version %d: got the caller %v and %d units, want a caller %v and 3", version, r.Caller, left, want)
		}
	}
}

func TestTokenCannotClaimAnotherBudget(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	small, large := b.CreateWithBudget(b.Root, budget.Limits{Requests: 5}), b.CreateWithBudget(b.Root, budget.Limits{Requests: 500})
	for _, claimed := range []token.BudgetID{0, large.Budget} {
		child := b.CreateToken(small.Hash, func(rec *token.Record) { rec.Budget = claimed })
		if got := fsmtest.MustLookup(b, child).Budget; got != small.Budget {
			t.Errorf("a child that claims the budget %q has %q, want %q", claimed, got, small.Budget)
		}
	}
}

func TestRefusedTokenLeavesNoBudget(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	parent := b.CreateWithBudget(b.Root, budget.Limits{Tokens: 5})
	c := b.CreateCommand(parent.Hash, func(rec *token.Record) { rec.Hash = parent.Hash })
	c.Budgets = []budget.Limits{{Requests: 1}, {Tokens: 1}}
	b.WantRefused(core.Invalid, "duplicate", c)
	if n := b.M.TokenBudgets().Len(); n != 1 {
		t.Errorf("%d budgets, want 1", n)
	}
}

func TestRestoreRefillsNoTokenBudget(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	kept, ended := b.CreateWithBudget(b.Root, budget.Limits{Requests: 5}), b.CreateWithBudget(b.Root, budget.Limits{Requests: 5})
	b.MustApply(&core.UseToken{Caller: b.As(ended.Hash)})
	backup := b.Clone()
	b.MustApply(&core.UseToken{Caller: b.As(kept.Hash)})
	b.MustApply(&core.ResizeBudget{Caller: b.As(b.Root), ID: kept.Budget, Requests: new(uint64(3))})
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: ended.Hash}})
	restore.Merge(backup, b.M, core.Way{Revive: true})
	b.M = backup
	b.Check()
	for id, want := range map[token.BudgetID]uint64{kept.Budget: 2, ended.Budget: 4} {
		if got := b.M.TokenBudgets().Chain(id, b.At)[0].RequestsLeft(); got != want {
			t.Errorf("the budget %s has %d requests left, want %d", id, got, want)
		}
	}
}

func TestTokenBudgetEvents(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	rec := b.CreateWithBudget(b.Root, budget.Limits{Requests: 2})
	use := &core.UseToken{Caller: b.As(rec.Hash)}
	var got []core.EventType
	for _, c := range []core.Command{use, use, use, &core.ResizeBudget{Caller: b.As(b.Root), ID: rec.Budget, Reset: true}} {
		b.Apply(c)
		for _, e := range b.M.Events() {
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
	b := fsmtest.NewFixture(t)
	b.UpgradeCluster()
	parent := b.CreateWithBudget(b.Root, budget.Limits{Tokens: 5})
	child := b.CreateToken(parent.Hash, func(rec *token.Record) {
		rec.Meta = map[string]string{}
		for _, key := range fsmtest.Numbered("key", 100) {
			rec.Meta[key] = key
		}
	})
	for _, h := range []token.Hash{parent.Hash, child} {
		stored := b.M.Tokens.Forest.Token(b.M.Tokens.Forest.Find(h))
		if !stored.Login().IsZero() || !fsmtest.MustLookup(b, h).Login.IsZero() || stored.Budget() != parent.Budget {
			t.Errorf("login %+v and budget %s, want none and %s", stored.Login(), stored.Budget(), parent.Budget)
		}
	}
}
