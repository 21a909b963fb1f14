package customer_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/customer"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

func keyCommand(b *fsmtest.Fixture, creator token.Hash, customer string) *core.CreateToken {
	c := b.CreateCommand(creator, func(rec *token.Record) {
		rec.Role, rec.Meta, rec.TTL = "keys", map[string]string{budget.CustomerKey: customer}, 5*365*24*time.Hour
	})
	c.Customer = budget.CustomerID(customer)
	return c
}

func createKey(b *fsmtest.Fixture, customer string) token.Hash {
	b.Helper()
	return b.MustApply(keyCommand(b, b.Root, customer)).Token.Hash
}

func setPlan(b *fsmtest.Fixture, name, plan string) {
	b.Helper()
	b.MustApply(&customer.PutCustomer{ID: budget.CustomerID(name), Name: name, Plan: plan})
}

func wantUsage(b *fsmtest.Fixture, customer string, want budget.Usage) {
	b.Helper()
	a, exists := b.M.TokenBudgets().Account(budget.CustomerID(customer), b.At)
	if got, existed := a.UsageIn(want.Month); !exists || !existed || got != want {
		b.Errorf("usage of %s: got %+v (existed: %v), want %+v", customer, got, existed, want)
	}
}

func TestKeyPlanNeedsItsVersion(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: core.CustomerVersion - 1})
	b.WantRefused(core.Invalid, "need cluster version", &core.PutRole{Role: role.Role{Name: "keys", KeyPlan: "free"}})
	b.WantRefused(core.Invalid, "need cluster version",
		&notice.PutNotice{Notice: notice.Notice{Name: "low", Certificates: notice.NoticeCertificates{Subject: notice.NoticeOfCustomers}}})
}

func TestRefusedKeyLeavesNoCustomer(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	c := keyCommand(b, b.Root, "acme")
	c.Token.Hash, c.Budgets = b.Root, []budget.Limits{{Requests: 1}}
	b.WantRefused(core.Invalid, "duplicate", c)
	if budgets := b.M.TokenBudgets(); budgets.Len() != 0 || budgets.CustomersOn("free") != 0 {
		t.Errorf("%d budgets and %d customers, want none", budgets.Len(), budgets.CustomersOn("free"))
	}
}

func TestCustomerCannotTakeTheBudgetOfATree(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	c := keyCommand(b, b.Root, "acme")
	c.Customer = b.CreateWithBudget(b.Root, budget.Limits{Requests: 500}).Budget
	b.WantRefused(core.Invalid, "name of a customer", c)
}

func TestClosedMonthsKeepTheirPlanAndCount(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := createKey(b, "acme")
	b.Spend(key, 3)
	first := b.NextMonth()
	wantUsage(b, "acme", budget.Usage{Month: first, Plan: "free", Requests: 3}) // before any write has closed it
	idle := b.NextMonth()
	setPlan(b, "acme", "pro")
	b.Spend(key, 70)
	b.SnapshotAndRestore()
	wantUsage(b, "acme", budget.Usage{Month: first, Plan: "free", Requests: 3})
	wantUsage(b, "acme", budget.Usage{Month: idle, Plan: "free"})
	wantUsage(b, "acme", budget.Usage{Month: idle + 1, Plan: "pro", Requests: 70})

	for range budget.KeptMonths {
		b.NextMonth()
		b.Spend(key, 1)
	}
	wantUsage(b, "acme", budget.Usage{Month: idle + 1, Plan: "pro", Requests: 70})
}

func TestCountWithoutLimitDoesNotOverflow(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	setPlan(b, "acme", "pro")
	key := createKey(b, "acme")
	b.Spend(key, budget.MaxLimit)
	b.Spend(key, budget.MaxLimit)
	wantUsage(b, "acme", budget.Usage{Month: b.NextMonth(), Plan: "pro", Requests: budget.MaxLimit})
}

func TestBudgetIsLowOnceAMonth(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := createKey(b, "acme")
	spend := func(cost uint64, want ...core.EventType) {
		t.Helper()
		b.Spend(key, cost)
		var got []core.EventType
		for _, e := range b.M.Events() {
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
	b.SnapshotAndRestore()
	spend(1, core.EventBudgetExhausted)
	b.MustApply(&customer.PutPlan{Name: "free", Requests: new(uint64(10))})
	spend(4)
	b.NextMonth()
	spend(10, core.EventBudgetLow, core.EventBudgetExhausted)
}

func TestRestoreLosesNoUsage(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := createKey(b, "acme")
	b.Spend(key, 1)
	setPlan(b, "deleted", "free")
	older := b.Clone()
	b.Spend(key, 2)
	first := b.NextMonth()
	b.MustApply(&customer.PutPlan{Name: "large"})
	setPlan(b, "acme", "large")
	b.Spend(key, 9)
	b.Spend(createKey(b, "later"), 4)
	b.MustApply(&customer.DeleteCustomer{ID: budget.CustomerID("deleted"), Name: "deleted"})
	newer := b.Clone()

	// The second case is a new cluster on which an older backup was restored first.
	for name, states := range map[string][2]*core.Machine{"older backup": {older, newer}, "newer backup": {newer, older}} {
		t.Log(name)
		states[1].Meta.At = b.At // the running cluster has the present time, whatever its data
		b.M = fsmtest.RestoreFrozen(t, states[0].Freeze())
		restore.Merge(b.M, states[1], core.Way{})
		b.Check()
		wantUsage(b, "acme", budget.Usage{Month: first, Plan: "free", Requests: 3})
		wantUsage(b, "acme", budget.Usage{Month: first + 1, Plan: "large", Requests: 9})
		wantUsage(b, "later", budget.Usage{Month: first + 1, Plan: "free", Requests: 4})
		wantUsage(b, "deleted", budget.Usage{Month: first, Plan: "free"})
	}
}

func joinCommand(key *token.Record, name string) *customer.JoinCustomer {
	return &customer.JoinCustomer{Key: key.Accessor, ID: budget.CustomerID(name), Name: name, Plan: "free"}
}

func TestKeyJoinsACustomerWithItsTree(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	key := b.CreatePlainKey(b.Root, map[string]string{"team": "a"})
	child := b.CreatePlainKey(key.Hash, nil, budget.Limits{Requests: 2})
	batch := &core.BatchToken{Parent: key.Accessor, Created: b.At, TTL: time.Hour}
	if !b.M.BatchAlive(batch, b.At) {
		t.Fatal("the batch child is dead before its parent has joined")
	}
	for _, want := range []uint64{2, 0} {
		if got := b.MustApply(joinCommand(key, "acme")).Count; got != want {
			t.Errorf("%d tokens have joined, want %d", got, want)
		}
	}
	b.SnapshotAndRestore()
	if b.M.BatchAlive(batch, b.At) {
		t.Error("the batch child lives on outside of the customer's budget")
	}
	if rec, _ := b.M.Lookup(key.Hash, b.At); rec.Meta["team"] != "a" || rec.Meta[budget.CustomerKey] != "acme" {
		t.Errorf("metadata %v, want the team and the customer", rec.Meta)
	}
	b.Spend(child.Hash, 2)
	b.WantRefused(core.TooMany, "0 of 2", &core.SpendBudget{Caller: b.As(child.Hash), Cost: 1})
	b.Spend(key.Hash, 3)
	b.WantRefused(core.TooMany, "0 of 5", &core.SpendBudget{Caller: b.As(key.Hash), Cost: 1})
}

// A join changes the metadata that the filter of a lock reads. A replica that restores a snapshot derives the
// covered tokens anew, and the others must arrive at the same ones.
func TestLockOfDescendantsFollowsAJoin(t *testing.T) {
	const onlyTheKey = `meta.team == "a" and `
	for name, tc := range map[string]struct {
		filter        string
		isKeyYounger  bool // than the lock
		wantAfterJoin bool
	}{
		"the key begins to match":       {onlyTheKey + `meta.customer == "acme"`, false, true},
		"a younger key begins to match": {onlyTheKey + `meta.customer == "acme"`, true, true},
		"the key ceases to match":       {onlyTheKey + `meta.customer is empty`, false, false},
		"the key goes on matching":      {`meta.team == "a"`, false, true},
		"the key never matches":         {onlyTheKey + `meta.customer == "other"`, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewFixture(t)
			b.MustApply(&core.SetClusterVersion{Version: 10}) // later versions refuse a join that ends a match
			b.MustApply(&customer.PutPlan{Name: "free"})
			lock := &core.PutLock{Lock: core.Lock{Name: "l", Filter: tc.filter, Dialect: b.M.FilterDialect(), Descendants: true}}
			if tc.isKeyYounger {
				b.MustApply(lock)
			}
			key := b.CreatePlainKey(b.Root, map[string]string{"team": "a"})
			child := b.CreatePlainKey(key.Hash, nil)
			grandchild := b.CreatePlainKey(child.Hash, nil)
			if !tc.isKeyYounger {
				b.MustApply(lock)
			}
			b.MustApply(joinCommand(key, "acme"))
			for _, moment := range []string{"after the join", "after a snapshot"} {
				for generation, rec := range []*token.Record{key, child, grandchild} {
					if got := new(b.M.Tokens.Status(rec.Hash, b.At)).Locked(); got != tc.wantAfterJoin {
						t.Errorf("%s, generation %d is locked: got %v, want %v", moment, generation, got, tc.wantAfterJoin)
					}
				}
				b.SnapshotAndRestore()
			}
		})
	}
}

func TestJoinTakesNoTokenOutOfALock(t *testing.T) {
	for filter, escapes := range map[string]bool{
		`meta.team == "a" and meta.customer != "acme"`:    true,
		`meta.job == "b" and meta.customer is empty`:      true, // matches only the child
		`meta.team == "a" and "customer" not in meta`:     true,
		`meta.team == "a" and meta.customer != "other"`:   false,
		`meta.team == "a" or meta.customer == "acme"`:     false,
		`meta.team == "other" and meta.customer is empty`: false,
	} {
		t.Run(filter, func(t *testing.T) {
			b := fsmtest.NewCustomerFixture(t)
			key := b.CreatePlainKey(b.Root, map[string]string{"team": "a"})
			b.CreatePlainKey(key.Hash, map[string]string{"job": "b"})
			b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: filter, Dialect: b.M.FilterDialect()}})
			if escapes {
				b.WantRefused(core.Invalid, "change or delete the lock first", joinCommand(key, "acme"))
				b.MustApply(&core.DeleteLock{Name: "l"})
			}
			b.MustApply(joinCommand(key, "acme"))
		})
	}
}

// Until the cluster has version 10, a join leaves the covered tokens alone, as it does at nodes of release 0.8.0.
func TestUpgradeCoversTheTreesThatHaveJoinedUnderALock(t *testing.T) {
	b := fsmtest.NewFixture(t)
	b.MustApply(&core.SetClusterVersion{Version: 9})
	b.MustApply(&customer.PutPlan{Name: "free"})
	key := b.CreatePlainKey(b.Root, map[string]string{"team": "a"})
	child := b.CreatePlainKey(key.Hash, nil)
	filter := `meta.team == "a" and meta.customer == "acme"`
	b.MustApply(&core.PutLock{Lock: core.Lock{Name: "l", Filter: filter, Dialect: b.M.FilterDialect(), Descendants: true}})
	b.MustApply(joinCommand(key, "acme"))
	isLocked := func() bool { return new(b.M.Tokens.Status(child.Hash, b.At)).Locked() }
	before := isLocked()
	b.UpgradeCluster()
	if after := isLocked(); before || !after {
		t.Errorf("the child is locked: got %v at version 9 and %v after the upgrade, want false and true", before, after)
	}
}

func TestRefusedJoinChangesNothing(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	b.MustApply(&customer.PutPlan{Name: "free", MaxKeys: new(uint64(1))})
	taken, parent := b.CreatePlainKey(b.Root, nil), b.CreatePlainKey(b.Root, nil, budget.Limits{Requests: 9})
	b.MustApply(joinCommand(taken, "other"))
	child, plain := b.CreatePlainKey(parent.Hash, nil), b.CreatePlainKey(b.Root, nil)
	root, _ := b.M.Lookup(b.Root, b.At)
	deep := b.CreatePlainKey(b.Root, nil, slices.Repeat([]budget.Limits{{Requests: 1}}, budget.MaxDepth)...)

	b.WantRefused(core.Invalid, "another customer", joinCommand(taken, "acme"))
	b.WantRefused(core.Invalid, "in its metadata", joinCommand(b.CreatePlainKey(b.Root, map[string]string{"customer": "x"}), "acme"))
	b.WantRefused(core.Invalid, "outside of this key's tree", joinCommand(child, "acme"))
	b.WantRefused(core.Invalid, "would have 2 keys", joinCommand(parent, "acme"))
	b.WantRefused(core.Invalid, "root token", joinCommand(&root, "acme"))
	b.WantRefused(core.Invalid, "nested budgets", joinCommand(deep, "acme"))
	b.WantRefused(core.Invalid, "name the plan", &customer.JoinCustomer{Key: plain.Accessor, ID: 1, Name: "acme"})
	for i := range customer.MaxJoiningTokens {
		b.MustApply(b.CreateCommand(plain.Hash, func(rec *token.Record) {
			rec.Hash, rec.Accessor = token.Hash{byte(i), 9, 9}, token.Accessor(fmt.Sprint("child-", i))
			rec.Policies, rec.TTL = []string{"default"}, time.Hour
		}))
	}
	b.WantRefused(core.Invalid, "revoke some", joinCommand(plain, "acme"))
	if got := b.M.TokenBudgets().CustomersOn("free"); got != 1 {
		t.Errorf("%d customers, want 1", got)
	}
}

func TestJoinEndsTheBatchTokensThatItCannotBringAlong(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	c := b.CreateCommand(b.Root, func(rec *token.Record) { rec.Policies, rec.TTL = []string{"default", "shop"}, time.Hour })
	c.Budgets = []budget.Limits{{Requests: 9}}
	key := b.MustApply(c).Token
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
	issued := b.M.StateVersion()
	b.MustApply(&core.Tick{}) // so the tokens are older than the moment
	backup := b.Clone()
	want := func(when string, joined bool) {
		for name, tt := range tests {
			tt.Created, tt.TTL, tt.Issued = b.At, time.Hour, issued
			if got, want := b.M.BatchAlive(&tt.BatchToken, b.At), tt.lives || !joined; got != want {
				t.Errorf("%s, %s: alive is %v, want %v", name, when, got, want)
			}
		}
	}
	want("before the join", false)
	rw := b.MarkMoment(restore.RewindConfig{})
	b.MustApply(joinCommand(key, "acme"))
	want("after the join", true)
	later := &core.BatchToken{Path: orphan, Policies: []string{"shop"}, Created: b.At, TTL: time.Hour, Issued: b.M.StateVersion()}
	if !b.M.BatchAlive(later, b.At) {
		t.Error("an orphan from after the join is dead")
	}
	b.Rewind(rw)
	want("after a restore to a moment", true)
	restore.Merge(backup, b.M, core.Way{})
	b.M = backup
	b.Check()
	want("after a restore", true)
}

func TestRestoreKeepsKeysInTheirCustomers(t *testing.T) {
	b := fsmtest.NewCustomerFixture(t)
	plain, limited := b.CreatePlainKey(b.Root, nil), b.CreatePlainKey(b.Root, nil, budget.Limits{Requests: 9})
	child := b.CreatePlainKey(plain.Hash, nil)
	foreign := b.CreatePlainKey(limited.Hash, map[string]string{"customer": "other"})
	outsider, backup := b.CreatePlainKey(b.Root, nil), b.Clone()
	for _, rec := range []*token.Record{child, foreign} {
		b.M.Tokens.Forest.Revoke(b.M.Tokens.Forest.Find(rec.Hash))
	}
	b.M.Tokens.Forest.Reclaim(100)
	b.MustApply(joinCommand(plain, "acme"))
	b.MustApply(joinCommand(limited, "acme"))
	restore.Merge(backup, b.M, core.Way{Revive: true})
	b.M = backup
	b.Check()
	b.SnapshotAndRestore()

	for _, key := range []*token.Record{plain, limited, child} {
		if rec, _ := b.M.Lookup(key.Hash, b.At); rec.Meta[budget.CustomerKey] != "acme" {
			t.Errorf("%s has the metadata %v, want the customer", key.Accessor, rec.Meta)
		}
		b.Spend(key.Hash, 1)
	}
	wantUsage(b, "acme", budget.Usage{Month: budget.MonthOf(b.At.Time()), Plan: "free", Requests: 3})
	if _, alive := b.M.Lookup(foreign.Hash, b.At); alive {
		t.Error("a token with another customer has returned into the budget")
	}
	if rec, alive := b.M.Lookup(outsider.Hash, b.At); !alive || rec.Budget != 0 {
		t.Errorf("another token is alive: %v, with the budget %s; want it unchanged", alive, rec.Budget)
	}
}
