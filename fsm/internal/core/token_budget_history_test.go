package core_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func wantPeriods(b *fsmtest.Fixture, id token.BudgetID, want ...budget.Period) {
	b.Helper()
	if h, _ := b.M.TokenBudgets().History(id, b.At); !slices.Equal(h.Closed, want) {
		b.Errorf("closed periods %v, want %v", h.Closed, want)
	}
}

func TestClosedPeriodsOfABudgetAreExact(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := b.CreatePlainKey(b.Root, nil, budget.Limits{Requests: 5, Refill: budget.Monthly, KeptPeriods: 2})
	older := b.Clone()
	b.Spend(key.Hash, 5)
	b.MustApply(&core.ResizeBudget{ID: key.Budget, Reset: true})
	b.Spend(key.Hash, 1)
	wantPeriods(b, key.Budget)
	first := budget.Period{End: b.NextMonth().End(), Requests: 6}
	wantPeriods(b, key.Budget, first) // before any write has closed it
	b.NextMonth()
	b.Spend(key.Hash, 2)
	b.SnapshotAndRestore()
	second := budget.Period{End: b.NextMonth().End(), Requests: 2}
	b.Spend(key.Hash, 3)
	wantPeriods(b, key.Budget, first, second)

	present := b.M
	b.M = fsmtest.RestoreFrozen(t, older.Freeze())
	restore.Merge(b.M, present, core.Way{})
	b.Check()
	third := budget.Period{End: b.NextMonth().End(), Requests: 3}
	wantPeriods(b, key.Budget, second, third)
	b.WantRefused(core.Invalid, "needs requests and a refill", &core.ResizeBudget{ID: key.Budget, Refill: new(budget.Never)})
}

func TestBudgetIsLowOnceAPeriod(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := b.CreatePlainKey(b.Root, nil, budget.Limits{Requests: 10, Refill: budget.Monthly, WarnPercent: 50})
	state := &notice.NoticeState{Notice: notice.Notice{Certificates: notice.NoticeCertificates{Subject: notice.NoticeOfBudgets}}}
	spend := func(cost uint64, wantEvents, wantDue int) {
		t.Helper()
		b.Spend(key.Hash, cost)
		if due, _ := notice.DueExpiries(b.M.Freeze(), state, b.At); len(b.M.Events()) != wantEvents || len(due) != wantDue {
			t.Errorf("%d events and %d due notices, want %d and %d", len(b.M.Events()), len(due), wantEvents, wantDue)
		}
	}
	spend(4, 0, 0)
	spend(1, 1, 1)
	b.MustApply(&core.ResizeBudget{ID: key.Budget, Reset: true})
	b.SnapshotAndRestore()
	spend(6, 0, 1)
	b.NextMonth()
	spend(1, 0, 0)
	spend(4, 1, 1)
}

func TestOnlyAHistoryTakesMemory(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := b.CreatePlainKey(b.Root, nil, budget.Limits{Requests: 5, Refill: budget.Daily})
	table := &b.M.TokenBudgets().Table
	plain := table.Footprint()
	b.MustApply(&core.ResizeBudget{ID: key.Budget, KeptPeriods: new(uint8(10))})
	if got := table.Footprint(); got <= plain {
		t.Errorf("%d bytes with a history, want more than %d", got, plain)
	}
	b.MustApply(&core.ResizeBudget{ID: key.Budget, KeptPeriods: new(uint8(0))})
	if got := table.Footprint(); got != plain {
		t.Errorf("%d bytes without a history, want %d", got, plain)
	}
}

func TestBudgetHistoryNeedsItsVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.BudgetHistoryVersion - 1})
	key := b.CreatePlainKey(b.Root, nil, budget.Limits{Requests: 5, Refill: budget.Daily})
	b.WantRefused(core.Invalid, "need cluster version 7", &core.ResizeBudget{ID: key.Budget, WarnPercent: new(uint8(80))})
}
