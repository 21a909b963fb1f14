package fsm

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/token"
)

func (b *fixture) wantPeriods(id token.BudgetID, want ...budget.Period) {
	b.Helper()
	if h, _ := b.m.TokenBudgets().History(id, b.at); !slices.Equal(h.Closed, want) {
		b.Errorf("closed periods %v, want %v", h.Closed, want)
	}
}

func TestClosedPeriodsOfABudgetAreExact(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createPlainKey(b.root, nil, budget.Limits{Requests: 5, Refill: budget.Monthly, KeptPeriods: 2})
	older := b.clone()
	b.spend(key.Hash, 5)
	b.mustApply(&core.ResizeBudget{ID: key.Budget, Reset: true})
	b.spend(key.Hash, 1)
	b.wantPeriods(key.Budget)
	first := budget.Period{End: b.nextMonth().End(), Requests: 6}
	b.wantPeriods(key.Budget, first) // before any write has closed it
	b.nextMonth()
	b.spend(key.Hash, 2)
	b.snapshotAndRestore()
	second := budget.Period{End: b.nextMonth().End(), Requests: 2}
	b.spend(key.Hash, 3)
	b.wantPeriods(key.Budget, first, second)

	present := b.m
	b.m = restoreFrozen(t, older.Freeze())
	b.m.MergeClusterState(present)
	b.check()
	third := budget.Period{End: b.nextMonth().End(), Requests: 3}
	b.wantPeriods(key.Budget, second, third)
	b.wantRefused(core.Invalid, "needs requests and a refill", &core.ResizeBudget{ID: key.Budget, Refill: new(budget.Never)})
}

func TestBudgetIsLowOnceAPeriod(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createPlainKey(b.root, nil, budget.Limits{Requests: 10, Refill: budget.Monthly, WarnPercent: 50})
	notice := &notice.NoticeState{Notice: notice.Notice{Certificates: notice.NoticeCertificates{Subject: notice.NoticeOfBudgets}}}
	spend := func(cost uint64, wantEvents, wantDue int) {
		t.Helper()
		b.spend(key.Hash, cost)
		if due, _ := notice.DueExpiries(b.m.Freeze(), notice, b.at); len(b.m.Events()) != wantEvents || len(due) != wantDue {
			t.Errorf("%d events and %d due notices, want %d and %d", len(b.m.Events()), len(due), wantEvents, wantDue)
		}
	}
	spend(4, 0, 0)
	spend(1, 1, 1)
	b.mustApply(&core.ResizeBudget{ID: key.Budget, Reset: true})
	b.snapshotAndRestore()
	spend(6, 0, 1)
	b.nextMonth()
	spend(1, 0, 0)
	spend(4, 1, 1)
}

func TestOnlyAHistoryTakesMemory(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createPlainKey(b.root, nil, budget.Limits{Requests: 5, Refill: budget.Daily})
	table := &b.m.TokenBudgets().Table
	plain := table.Footprint()
	b.mustApply(&core.ResizeBudget{ID: key.Budget, KeptPeriods: new(uint8(10))})
	if got := table.Footprint(); got <= plain {
		t.Errorf("%d bytes with a history, want more than %d", got, plain)
	}
	b.mustApply(&core.ResizeBudget{ID: key.Budget, KeptPeriods: new(uint8(0))})
	if got := table.Footprint(); got != plain {
		t.Errorf("%d bytes without a history, want %d", got, plain)
	}
}

func TestBudgetHistoryNeedsItsVersion(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&core.SetClusterVersion{Version: core.BudgetHistoryVersion - 1})
	key := b.createPlainKey(b.root, nil, budget.Limits{Requests: 5, Refill: budget.Daily})
	b.wantRefused(core.Invalid, "need cluster version 7", &core.ResizeBudget{ID: key.Budget, WarnPercent: new(uint8(80))})
}
