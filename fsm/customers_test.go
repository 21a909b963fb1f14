package fsm

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// newCustomerFixture has the plans free and pro, and the role keys with the former.
func newCustomerFixture(t *testing.T) *fixture {
	b := newFixture(t)
	b.upgradeCluster()
	b.mustApply(&customer.PutPlan{Name: "free", Requests: new(uint64(5))})
	b.mustApply(&customer.PutPlan{Name: "pro"})
	b.mustApply(&core.PutRole{Role: role.Role{Name: "keys", KeyPlan: "free"}})
	return b
}

func (b *fixture) keyCommand(creator token.Hash, customer string) *core.CreateToken {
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
	b.mustApply(&core.SpendBudget{Caller: b.as(key), Cost: cost})
}

func (b *fixture) setPlan(customer, plan string) {
	b.Helper()
	b.mustApply(&customer.PutCustomer{ID: budget.CustomerID(customer), Name: customer, Plan: plan})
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
	b.mustApply(&core.SetClusterVersion{Version: core.CustomerVersion - 1})
	b.wantRefused(core.Invalid, "need cluster version", &core.PutRole{Role: role.Role{Name: "keys", KeyPlan: "free"}})
	b.wantRefused(core.Invalid, "need cluster version",
		&notice.PutNotice{Notice: notice.Notice{Name: "low", Certificates: notice.NoticeCertificates{Subject: notice.NoticeOfCustomers}}})
}

func TestRefusedKeyLeavesNoCustomer(t *testing.T) {
	b := newCustomerFixture(t)
	c := b.keyCommand(b.root, "acme")
	c.Token.Hash, c.Budgets = b.root, []budget.Limits{{Requests: 1}}
	b.wantRefused(core.Invalid, "duplicate", c)
	if budgets := b.m.TokenBudgets(); budgets.Len() != 0 || budgets.CustomersOn("free") != 0 {
		t.Errorf("%d budgets and %d customers, want none", budgets.Len(), budgets.CustomersOn("free"))
	}
}

func TestCustomerCannotTakeTheBudgetOfATree(t *testing.T) {
	b := newCustomerFixture(t)
	c := b.keyCommand(b.root, "acme")
	c.Customer = b.createWithBudget(b.root, budget.Limits{Requests: 500}).Budget
	b.wantRefused(core.Invalid, "name of a customer", c)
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
	spend := func(cost uint64, want ...core.EventType) {
		t.Helper()
		b.spend(key, cost)
		var got []core.EventType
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
	spend(1, core.EventBudgetLow)
	b.snapshotAndRestore()
	spend(1, core.EventBudgetExhausted)
	b.mustApply(&customer.PutPlan{Name: "free", Requests: new(uint64(10))})
	spend(4)
	b.nextMonth()
	spend(10, core.EventBudgetLow, core.EventBudgetExhausted)
}

func TestRestoreLosesNoUsage(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createKey("acme")
	b.spend(key, 1)
	b.setPlan("deleted", "free")
	older := b.clone()
	b.spend(key, 2)
	first := b.nextMonth()
	b.mustApply(&customer.PutPlan{Name: "large"})
	b.setPlan("acme", "large")
	b.spend(key, 9)
	b.spend(b.createKey("later"), 4)
	b.mustApply(&customer.DeleteCustomer{ID: budget.CustomerID("deleted"), Name: "deleted"})
	newer := b.clone()

	// The second case is a new cluster on which an older backup was restored first.
	for name, states := range map[string][2]*core.Machine{"older backup": {older, newer}, "newer backup": {newer, older}} {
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

// createPlainKey creates a token that belongs to no customer.
func (b *fixture) createPlainKey(creator token.Hash, meta map[string]string, limits ...budget.Limits) *token.Record {
	b.Helper()
	c := b.createCommand(creator, func(rec *token.Record) {
		rec.Policies, rec.Meta, rec.TTL = []string{"default"}, meta, 5*365*24*time.Hour
	})
	c.Budgets = limits
	return b.mustApply(c).Token
}

func joinCommand(key *token.Record, customer string) *customer.JoinCustomer {
	return &customer.JoinCustomer{Key: key.Accessor, ID: budget.CustomerID(customer), Name: customer, Plan: "free"}
}

func TestKeyJoinsACustomerWithItsTree(t *testing.T) {
	b := newCustomerFixture(t)
	key := b.createPlainKey(b.root, map[string]string{"team": "a"})
	child := b.createPlainKey(key.Hash, nil, budget.Limits{Requests: 2})
	batch := &core.BatchToken{Parent: key.Accessor, Created: b.at, TTL: time.Hour}
	if !b.m.BatchAlive(batch, b.at) {
		t.Fatal("the batch child is dead before its parent has joined")
	}
	for _, want := range []uint64{2, 0} {
		if got := b.mustApply(joinCommand(key, "acme")).Count; got != want {
			t.Errorf("%d tokens have joined, want %d", got, want)
		}
	}
	b.snapshotAndRestore()
	if b.m.BatchAlive(batch, b.at) {
		t.Error("the batch child lives on outside of the customer's budget")
	}
	if rec, _ := b.m.Lookup(key.Hash, b.at); rec.Meta["team"] != "a" || rec.Meta[budget.CustomerKey] != "acme" {
		t.Errorf("metadata %v, want the team and the customer", rec.Meta)
	}
	b.spend(child.Hash, 2)
	b.wantRefused(core.TooMany, "0 of 2", &core.SpendBudget{Caller: b.as(child.Hash), Cost: 1})
	b.spend(key.Hash, 3)
	b.wantRefused(core.TooMany, "0 of 5", &core.SpendBudget{Caller: b.as(key.Hash), Cost: 1})
}

func TestRefusedJoinChangesNothing(t *testing.T) {
	b := newCustomerFixture(t)
	b.mustApply(&customer.PutPlan{Name: "free", MaxKeys: new(uint64(1))})
	taken, parent := b.createPlainKey(b.root, nil), b.createPlainKey(b.root, nil, budget.Limits{Requests: 9})
	b.mustApply(joinCommand(taken, "other"))
	child, plain := b.createPlainKey(parent.Hash, nil), b.createPlainKey(b.root, nil)
	root, _ := b.m.Lookup(b.root, b.at)
	deep := b.createPlainKey(b.root, nil, slices.Repeat([]budget.Limits{{Requests: 1}}, budget.MaxDepth)...)

	b.wantRefused(core.Invalid, "another customer", joinCommand(taken, "acme"))
	b.wantRefused(core.Invalid, "in its metadata", joinCommand(b.createPlainKey(b.root, map[string]string{"customer": "x"}), "acme"))
	b.wantRefused(core.Invalid, "outside of this key's tree", joinCommand(child, "acme"))
	b.wantRefused(core.Invalid, "would have 2 keys", joinCommand(parent, "acme"))
	b.wantRefused(core.Invalid, "root token", joinCommand(&root, "acme"))
	b.wantRefused(core.Invalid, "nested budgets", joinCommand(deep, "acme"))
	b.wantRefused(core.Invalid, "name the plan", &customer.JoinCustomer{Key: plain.Accessor, ID: 1, Name: "acme"})
	for i := range customer.maxJoiningTokens {
		b.mustApply(b.createCommand(plain.Hash, func(rec *token.Record) {
			rec.Hash, rec.Accessor = token.Hash{byte(i), 9, 9}, token.Accessor(fmt.Sprint("child-", i))
			rec.Policies, rec.TTL = []string{"default"}, time.Hour
		}))
	}
	b.wantRefused(core.Invalid, "revoke some", joinCommand(plain, "acme"))
	if got := b.m.TokenBudgets().CustomersOn("free"); got != 1 {
		t.Errorf("%d customers, want 1", got)
	}
}

func TestJoinEndsTheBatchTokensThatItCannotBringAlong(t *testing.T) {
	b := newCustomerFixture(t)
	c := b.createCommand(b.root, func(rec *token.Record) { rec.Policies, rec.TTL = []string{"default", "shop"}, time.Hour })
	c.Budgets = []budget.Limits{{Requests: 9}}
	key := b.mustApply(c).Token
	acme, other := map[string]string{"customer": "acme"}, map[string]string{"customer": "other"}
	ofAcme := token.Account{Meta: acme}
	const orphan = "auth/token/create-orphan"
	tests := map[string]struct {
		core.BatchToken
		lives bool
	}{
		"orphan with a policy of the key": {core.BatchToken{Path: orphan, Policies: []string{"ci", "shop"}}, false},
		"orphan with only default":        {core.BatchToken{Path: orphan, Policies: []string{"default"}}, false},
		"orphan that names a customer":    {core.BatchToken{Path: "auth/token/create/r", Meta: other}, false},
		"orphan that inherits a customer": {core.BatchToken{Path: orphan, Inherited: &token.Inherited{Meta: acme}}, false},
		"orphan of a customer's key":      {core.BatchToken{Path: orphan, Login: token.Login{Account: ofAcme.Pack()}}, false},
		"orphan in the budget":            {core.BatchToken{Path: orphan, Budget: key.Budget, Meta: acme}, false},
		"child without the name":          {core.BatchToken{Parent: key.Accessor, Budget: key.Budget}, false},
		"child with another name":         {core.BatchToken{Parent: key.Accessor, Budget: key.Budget, Meta: other}, false},
		"child with the name":             {core.BatchToken{Parent: key.Accessor, Budget: key.Budget, Meta: acme}, true},
		"unrelated orphan":                {core.BatchToken{Path: orphan, Policies: []string{"ci", "default"}}, true},
		"login":                           {core.BatchToken{Path: "auth/ci/login", Policies: []string{"shop"}, Meta: acme}, true},
	}
	issued := b.m.StateVersion()
	b.mustApply(&core.Tick{}) // so the tokens are older than the moment
	backup := b.clone()
	want := func(when string, joined bool) {
		for name, tt := range tests {
			tt.Created, tt.TTL, tt.Issued = b.at, time.Hour, issued
			if got, want := b.m.BatchAlive(&tt.BatchToken, b.at), tt.lives || !joined; got != want {
				t.Errorf("%s, %s: alive is %v, want %v", name, when, got, want)
			}
		}
	}
	want("before the join", false)
	rw := b.markMoment(restore.RewindConfig{})
	b.mustApply(joinCommand(key, "acme"))
	want("after the join", true)
	later := &core.BatchToken{Path: orphan, Policies: []string{"shop"}, Created: b.at, TTL: time.Hour, Issued: b.m.StateVersion()}
	if !b.m.BatchAlive(later, b.at) {
		t.Error("an orphan from after the join is dead")
	}
	b.rewind(rw)
	want("after a restore to a moment", true)
	backup.MergeClusterState(b.m)
	b.m = backup
	b.check()
	want("after a restore", true)
}

func TestRestoreKeepsKeysInTheirCustomers(t *testing.T) {
	b := newCustomerFixture(t)
	plain, limited := b.createPlainKey(b.root, nil), b.createPlainKey(b.root, nil, budget.Limits{Requests: 9})
	child := b.createPlainKey(plain.Hash, nil)
	foreign := b.createPlainKey(limited.Hash, map[string]string{"customer": "other"})
	outsider, backup := b.createPlainKey(b.root, nil), b.clone()
	for _, rec := range []*token.Record{child, foreign} {
		b.m.Tokens.Forest.Revoke(b.m.Tokens.Forest.Find(rec.Hash))
	}
	b.m.Tokens.Forest.Reclaim(100)
	b.mustApply(joinCommand(plain, "acme"))
	b.mustApply(joinCommand(limited, "acme"))
	backup.MergeClusterState(b.m)
	b.m = backup
	b.check()
	b.snapshotAndRestore()

	for _, key := range []*token.Record{plain, limited, child} {
		if rec, _ := b.m.Lookup(key.Hash, b.at); rec.Meta[budget.CustomerKey] != "acme" {
			t.Errorf("%s has the metadata %v, want the customer", key.Accessor, rec.Meta)
		}
		b.spend(key.Hash, 1)
	}
	b.wantUsage("acme", budget.Usage{Month: budget.MonthOf(b.at.Time()), Plan: "free", Requests: 3})
	if _, alive := b.m.Lookup(foreign.Hash, b.at); alive {
		t.Error("a token with another customer has returned into the budget")
	}
	if rec, alive := b.m.Lookup(outsider.Hash, b.at); !alive || rec.Budget != 0 {
		t.Errorf("another token is alive: %v, with the budget %s; want it unchanged", alive, rec.Budget)
	}
}
