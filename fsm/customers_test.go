package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// newCustomerFixture has the plans free and pro, and the role keys with the former.
func newCustomerFixture(t *testing.T) *fixture {
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(&PutPlan{Name: "free", Requests: new(uint64(5))})
	b.mustApply(&PutPlan{Name: "pro"})
	b.mustApply(&PutRole{Role: role.Role{Name: "keys", KeyPlan: "free"}})
	return b
}

func (b *fixture) keyCommand(creator token.Hash, customer string) *CreateToken {
	c := b.createCommand(creator, func(rec *token.Record) {
		rec.Role, rec.Meta, rec.TTL = "keys", map[string]string{budget.CustomerKey: customer}, 5*365*24*time.Hour
	})
	c.Customer = budget.CustomerID(customer)
	return c
}

func (b *fixture) createKey(customer string) token.Hash {
	b.Helper()
	return b.mustApply(b.keyCommand(b.root, customer)).Token.Hash
}

func (b *fixture) spend(key token.Hash, cost uint64) {
	b.Helper()
	b.mustApply(&SpendBudget{Caller: b.as(key), Cost: cost})
}

func (b *fixture) setPlan(customer, plan string) {
	b.Helper()
	b.mustApply(&PutCustomer{ID: budget.CustomerID(customer), Name: customer, Plan: plan})
}

// nextMonth moves the time to the start of the next month, and returns the month that has ended.
func (b *fixture) nextMonth() budget.Month {
	ended := budget.MonthOf(b.at.Time())
	b.at = ended.End()
	return ended
}

func (b *fixture) wantUsage(customer string, want budget.Usage) {
	b.Helper()
	a, exists := b.m.TokenBudgets().Account(budget.CustomerID(customer), b.at)
	if got, existed := a.UsageIn(want.Month); !exists || !existed || got != want {
		b.Errorf("usage of %s: got %+v (existed: %v), want %+v", customer, got, existed, want)
	}
}

func TestKeyPlanNeedsItsVersion(t *testing.T) {
	b := newFixture(t)
	b.mustApply(&SetClusterVersion{Version: CustomerVersion - 1})
	b.wantRefused(Invalid, "need cluster version", &PutRole{Role: role.Role{Name: "keys", KeyPlan: "free"}})
	b.wantRefused(Invalid, "need cluster version",
		&PutNotice{Notice: Notice{Name: "low", Certificates: NoticeCertificates{Subject: NoticeOfCustomers}}})
}

func TestRefusedKeyLeavesNoCustomer(t *testing.T) {
	b := newCustomerFixture(t)
	c := b.keyCommand(b.root, "acme")
	c.Token.Hash, c.Budgets = b.root, []budget.Limits{{Requests: 1}}
	b.wantRefused(Invalid, "duplicate", c)
	if budgets := b.m.TokenBudgets(); budgets.Len() != 0 || budgets.CustomersOn("free") != 0 {
		t.Errorf("%d budgets and %d customers, want none", budgets.Len(), budgets.CustomersOn("free"))
	}
}

func TestCustomerCannotTakeTheBudgetOfATree(t *testing.T) {
	b := newCustomerFixture(t)
	c := b.keyCommand(b.root, "acme")
	c.Customer = b.createWithBudget(b.root, budget.Limits{Requests: 500}).Budget
	b.wantRefused(Invalid, "name of a customer", c)
}

func TestClosedMonthsKeepTheirPlanAndCount(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createKey("acme")
	b.spend(key, 3)
	first := b.nextMonth()
	b.wantUsage("acme", budget.Usage{Month: first, Plan: "free", Requests: 3}) // before any write has closed it
	idle := b.nextMonth()
	b.setPlan("acme", "pro")
	b.spend(key, 70)
	b.snapshotAndRestore()
	b.wantUsage("acme", budget.Usage{Month: first, Plan: "free", Requests: 3})
	b.wantUsage("acme", budget.Usage{Month: idle, Plan: "free"})
	b.wantUsage("acme", budget.Usage{Month: idle + 1, Plan: "pro", Requests: 70})

	for range budget.KeptMonths {
		b.nextMonth()
		b.spend(key, 1)
	}
	b.wantUsage("acme", budget.Usage{Month: idle + 1, Plan: "pro", Requests: 70})
}

func TestCountWithoutLimitDoesNotOverflow(t *testing.T) {
	b := newCustomerFixture(t)
	b.setPlan("acme", "pro")
	key := b.createKey("acme")
	b.spend(key, budget.MaxLimit)
	b.spend(key, budget.MaxLimit)
	b.wantUsage("acme", budget.Usage{Month: b.nextMonth(), Plan: "pro", Requests: budget.MaxLimit})
}

func TestBudgetIsLowOnceAMonth(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createKey("acme")
	spend := func(cost uint64, want ...EventType) {
		t.Helper()
		b.spend(key, cost)
		var got []EventType
		for _, e := range b.m.Events() {
			if got = append(got, e.Type); e.Detail.Customer != "acme" || e.Detail.Plan != "free" {
				t.Errorf("%s has the details %+v, want acme and free", e.Type, e.Detail)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("events %v, want %v", got, want)
		}
	}
	spend(3)
	spend(1, EventBudgetLow)
	b.snapshotAndRestore()
	spend(1, EventBudgetExhausted)
	b.mustApply(&PutPlan{Name: "free", Requests: new(uint64(10))})
	spend(4)
	b.nextMonth()
	spend(10, EventBudgetLow, EventBudgetExhausted)
}

func TestRestoreLosesNoUsage(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createKey("acme")
	b.spend(key, 1)
	b.setPlan("deleted", "free")
	older := b.clone()
	b.spend(key, 2)
	first := b.nextMonth()
	b.mustApply(&PutPlan{Name: "large"})
	b.setPlan("acme", "large")
	b.spend(key, 9)
	b.spend(b.createKey("later"), 4)
	b.mustApply(&DeleteCustomer{ID: budget.CustomerID("deleted"), Name: "deleted"})
	newer := b.clone()

	// The second case is a new cluster on which an older backup was restored first.
	for name, states := range map[string][2]*Machine{"older backup": {older, newer}, "newer backup": {newer, older}} {
		t.Log(name)
		b.m = restoreFrozen(t, states[0].Freeze())
		b.m.MergeClusterState(states[1])
		b.check()
		b.wantUsage("acme", budget.Usage{Month: first, Plan: "free", Requests: 3})
		b.wantUsage("acme", budget.Usage{Month: first + 1, Plan: "large", Requests: 9})
		b.wantUsage("later", budget.Usage{Month: first + 1, Plan: "free", Requests: 4})
		b.wantUsage("deleted", budget.Usage{Month: first, Plan: "free"})
	}
}
