package core_test

import (
	"crypto/sha256"
	"maps"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// growthKinds lists ways to enlarge the state, with the area that each fills.
var growthKinds = []struct {
	name, area string
	next       func(b *fsmtest.BudgetFixture) core.Command
}{
	{"small tokens", "tokens", func(b *fsmtest.BudgetFixture) core.Command { return b.Child(0) }},
	{"tokens with metadata", "tokens", func(b *fsmtest.BudgetFixture) core.Command { return b.Child(10) }},
	{"large tokens", "tokens", func(b *fsmtest.BudgetFixture) core.Command { return b.Child(60_000) }},
	{"logins", "tokens", func(b *fsmtest.BudgetFixture) core.Command { return b.Login(policy.Default) }},
	{"leases", "leases", func(b *fsmtest.BudgetFixture) core.Command {
		return &leases.IssueLease{Step: *b.Transact("db/"), Draft: leases.LeaseDraft{ID: "db/creds/" + b.Name(), TTL: time.Hour, MaxTTL: time.Hour}}
	}},
	{"certificates", "certificates", func(b *fsmtest.BudgetFixture) core.Command {
		if b.M.MemoryByArea()["certificates"] >= b.M.Budget.Limit()/2 { // certificates get only half of the budget
			return &core.PutSetting{Caller: b.As(b.Root), Entry: setting.Entry{Key: b.Name(), Value: make([]byte, 1000)}}
		}
		c := fsmtest.Authority{Fixture: b.Fixture, Mount: ordered.At(b.M.Mounts.Enabled, "db/")}.IssueTied(b.Root, b.Name())
		c.Added[0].Certificate.Bytes = make([]byte, 500)
		return c
	}},
	{"cubbyholes", "cubbyholes", func(b *fsmtest.BudgetFixture) core.Command {
		c := &wrapping.WriteCubbyhole{Caller: b.NewCaller(), Path: b.Name(), Value: make([]byte, 100)}
		if _, alive := b.M.Lookup(c.Caller.Token, b.At); !alive {
			c.Caller = b.As(b.Root)
		}
		return c
	}},
	{"wrapped answers", "cubbyholes", func(b *fsmtest.BudgetFixture) core.Command {
		rec := b.Child(0).Token
		return &wrapping.Wrap{Hash: rec.Hash, Accessor: rec.Accessor, Path: "sys/wrapping/wrap", TTL: time.Hour, Content: make([]byte, 300), Creator: b.Root}
	}},
	{"idempotency keys", "idempotency_keys", func(b *fsmtest.BudgetFixture) core.Command {
		caller := b.NewCaller()
		if _, alive := b.M.Lookup(caller.Token, b.At); !alive {
			caller = b.As(b.Root)
		}
		return b.WithKey(&core.UseToken{Caller: caller})
	}},
	{"stored entries", "mount_storage", func(b *fsmtest.BudgetFixture) core.Command {
		return b.Transact("db/", core.Write{Kind: core.WritePut, Key: b.Name(), Value: make([]byte, 100)})
	}},
	{"secrets", "secrets", func(b *fsmtest.BudgetFixture) core.Command { return b.MountKV().WriteSecret(b.Name()) }},
	{"policies", "policies", func(b *fsmtest.BudgetFixture) core.Command {
		rule := policy.Rule{Path: b.Name(), AllowedParameters: map[string][]string{"k": {`"v"`}}}
		return &core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: b.Name(), Text: b.Name(), Rules: []policy.Rule{rule, {Path: b.Name()}}}}
	}},
	{"entities", "entities", func(b *fsmtest.BudgetFixture) core.Command {
		name := b.Name()
		return &entity.PutEntity{Caller: b.As(b.Root), Change: identity.EntityChange{ID: fsmtest.IDOf(name), Create: true, Metadata: &map[string]string{"team": name}}}
	}},
	{"groups", "groups", func(b *fsmtest.BudgetFixture) core.Command {
		return &entity.PutGroup{Caller: b.As(b.Root), Change: identity.GroupChange{ID: fsmtest.IDOf(b.Name()), Create: true, Policies: &[]string{"aa", "bb"}}}
	}},
	{"roles", "roles", func(b *fsmtest.BudgetFixture) core.Command {
		return &core.PutRole{Caller: b.As(b.Root), Role: role.Role{Name: b.Name(), AllowedPolicies: []string{"aa", "bb"}}}
	}},
	{"settings", "settings", func(b *fsmtest.BudgetFixture) core.Command {
		return &core.PutSetting{Caller: b.As(b.Root), Entry: setting.Entry{Key: b.Name(), Value: make([]byte, 1000)}}
	}},
	{"mounts", "mounts", func(b *fsmtest.BudgetFixture) core.Command {
		name := b.Name()
		return &core.EnableMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: name + "/", Type: "t", UUID: name, Accessor: name, Description: strings.Repeat("x", 5000)}}
	}},
}

func liveHeap() int64 {
	var s runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&s)
	return int64(s.HeapAlloc)
}

// The test is not parallel, because it measures the heap.
func TestBudgetBoundsEveryKindOfGrowth(t *testing.T) {
	const budget = core.MinMemoryBudget
	for _, kind := range growthKinds {
		t.Run(kind.name, func(t *testing.T) {
			b := fsmtest.NewBudgetFixture(t, budget)
			before := liveHeap()
			b.Fill(func() core.Command { return kind.next(b) })
			heap, used, areas := liveHeap()-before, b.M.MemoryUsed(), b.M.MemoryByArea()
			t.Logf("counted %d bytes, the heap has %d", used, heap)
			if used < budget || used > budget+budget/8 || areas[kind.area] < budget/2 {
				t.Errorf("refused at %d bytes in %v, want about %d, mostly in %s", used, areas, budget, kind.area)
			}
			const buffers = 192 << 10 // the machine keeps the largest token in a buffer and in an event
			if heap > used+buffers || heap < used/3 {
				t.Errorf("the heap has grown by %d bytes, want a little less than the %d that are counted", heap, used)
			}
			if restored := b.Clone(); !maps.Equal(restored.MemoryByArea(), areas) || restored.Memory() != b.M.Memory() {
				t.Errorf("a restored replica has %+v in %v, want %+v in %v", restored.Memory(), restored.MemoryByArea(), b.M.Memory(), areas)
			}
			b.WantRefused(core.Unavailable, "grove operator memory", b.Child(0))
		})
	}
}

func TestFullBudgetKeepsServing(t *testing.T) {
	t.Parallel()
	for name, budget := range map[string]int64{"at the budget": core.MinMemoryBudget, "far above it": 4 * core.MinMemoryBudget} {
		t.Run(name, func(t *testing.T) {
			b := fsmtest.NewBudgetFixture(t, budget)
			holder, limited := b.NewCaller(), b.Child(0)
			limited.Token.NumUses = 3
			b.MustApply(limited)
			b.MustApply(&wrapping.WriteCubbyhole{Caller: holder, Path: "k", Value: []byte("old")})
			b.MustApply(b.Transact("auth/users/", core.Write{Kind: core.WritePut, Key: "user", Value: []byte("password")}))
			b.Fill(func() core.Command { return b.Child(10_000) })
			b.MustApply(&core.DeriveMemoryBudget{Bytes: core.MinMemoryBudget, Node: "a"})

			b.WantRefused(core.Unavailable, "memory budget", &wrapping.WriteCubbyhole{Caller: b.As(limited.Token.Hash), Path: "k", Value: []byte("v")})
			if left := fsmtest.MustLookup(b.Fixture, limited.Token.Hash).UsesLeft; left != 3 {
				t.Errorf("a refused write left %d uses, want 3", left)
			}
			b.WantRefused(core.Unavailable, "memory budget", b.Login(policy.Default))
			renew := &core.RenewToken{Caller: holder, Target: core.Target{Token: holder.Token}, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: time.Hour}
			b.MustApply(b.Transact("auth/users/", core.Write{Kind: core.WritePut, Key: "user", Value: []byte("a longer password")}))
			first := b.WithKey(renew)
			b.MustApply(first)
			b.Fill(func() core.Command { return b.WithKey(renew) }) // a holder uses up the reserve for keys
			b.WantRefused(core.Replayed, "", first)

			operator := b.Child(0)
			operator.Caller, operator.Elevated, operator.Token.Parent, operator.Token.Policies = core.Caller{}, true, token.Hash{}, []string{policy.Root}
			for _, c := range []core.Command{
				renew, b.Login("admin"), operator,
				&core.UseToken{Caller: b.As(limited.Token.Hash)},
				&core.ChargeToken{Caller: b.As(limited.Token.Hash), Key: receipt.Key{1}},
				&wrapping.WriteCubbyhole{Caller: holder, Path: "k", Value: []byte("new"), Replaces: true},
				&wrapping.DeleteCubbyhole{Caller: holder, Path: "k"},
				b.Transact("auth/users/", core.Write{Kind: core.WriteDelete, Key: "user"}),
				b.WithKey(&core.PutLock{Caller: b.As(b.Root), Lock: core.Lock{Name: "l", Filter: `meta.team == "a"`}}),
				b.WithKey(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: holder.Token}}),
			} {
				b.MustApply(c)
			}
			b.Fill(func() core.Command { return b.Login("admin") }) // the last reserve is bounded, too

			b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/token/create"})
			b.MustApply(b.Child(10_000))
		})
	}
}

func TestOneRevocationMakesRoomForOneToken(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	first := b.Child(10_000)
	b.MustApply(first)
	b.Fill(func() core.Command { return b.Child(10_000) })
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: first.Token.Hash}})
	b.MustApply(b.Child(10_000))
	b.WantRefused(core.Unavailable, "memory budget", b.Child(0))
}

// Renewals cannot be refused, so they must not copy the properties that tokens share.
func TestRenewalsDoNotGrowTheState(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	var renewals []core.Command
	for i := range 20 {
		c := b.Child(0)
		c.Token.Meta, c.Token.TTL = map[string]string{"shared": strings.Repeat("x", 900)}, time.Hour+time.Duration(i)*time.Second
		b.MustApply(c)
		renewals = append(renewals, &core.RenewToken{Caller: b.As(b.Root), Target: core.Target{Token: c.Token.Hash}, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour})
	}
	before := b.M.MemoryUsed()
	for i, r := range b.ApplyEntry(renewals...) {
		if want := time.Hour + time.Duration(i)*time.Second; r.Token == nil || r.Token.TTL != want {
			t.Fatalf("renewal %d: got %+v, want the initial TTL %s", i, r, want)
		}
	}
	if after := b.M.MemoryUsed(); after != before {
		t.Errorf("renewals took the state from %d to %d bytes", before, after)
	}
}

// Strangers and gateways add entries that cannot be refused, so their tables evict within a share.
func TestEvictingTablesStayWithinTheirShare(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	limited := b.Child(0)
	limited.Token.NumUses = 10_000
	b.MustApply(limited)
	var cs []core.Command
	for range 1000 {
		cs = append(cs, &failedlogin.RecordLoginFailure{Mount: "auth/users/", UUID: "auth/users/", Alias: b.Name() + strings.Repeat("x", 400)},
			&core.ChargeToken{Caller: b.As(limited.Token.Hash), Key: sha256.Sum256([]byte(b.Name()))})
	}
	b.MustApplyAll(cs)
	const share = core.MinMemoryBudget / core.EvictingShare
	for _, area := range []string{"failed_logins", "receipts"} {
		if got := b.M.MemoryByArea()[area]; got < share/2 || got > share+1024 {
			t.Errorf("%s have %d bytes, want about %d", area, got, share)
		}
	}
}

func TestSettingTheBudget(t *testing.T) {
	t.Parallel()
	old := fsmtest.NewFixture(t)
	old.MustApply(&core.SetClusterVersion{Version: core.MemoryBudgetVersion - 1})
	old.WantRefused(core.Invalid, "cluster version", &core.DeriveMemoryBudget{Bytes: core.MinMemoryBudget})

	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	backup := b.Clone()
	b.Fill(func() core.Command { return b.Child(60_000) })
	b.WantRefused(core.Invalid, "1 MiB", &core.PutMemoryBudget{Caller: b.As(b.Root), Bytes: -1})
	b.MustApply(&core.PutMemoryBudget{Caller: b.As(b.Root), Bytes: 8 << 20})
	b.MustApply(&core.DeriveMemoryBudget{Bytes: core.MinMemoryBudget, Node: "b"})
	b.MustApply(b.Child(0))
	if restore.Merge(backup, b.M, core.Way{}); backup.Memory().Limit() != 8<<20 {
		t.Errorf("after a restore the budget is %+v, want the present 8 MiB", backup.Memory())
	}
	b.MustApply(&core.PutMemoryBudget{Caller: b.As(b.Root)})
	b.WantRefused(core.Unavailable, "(1 MiB)", b.Child(0))
}

// Each class of callers uses up its reserve, and the next class is still served.
func TestReservesOfAFullBudget(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	revoker := policy.Policy{Name: "ci", Rules: []policy.Rule{{Path: "auth/token/", Glob: true, Capabilities: policy.Update}}}
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: revoker})
	holder, leaver := b.NewCaller(), b.NewCaller()
	b.Fill(func() core.Command { return b.Child(10_000) })

	b.Fill(func() core.Command { return b.WithKey(&core.UseToken{Caller: holder}) })
	b.WantRefused(core.Unavailable, "without an idempotency key", b.WithKey(&core.UseToken{Caller: holder}))
	b.MustApply(b.WithKey(&core.RevokeToken{Caller: leaver, Target: core.Target{Token: leaver.Token}}))

	b.Fill(func() core.Command {
		return b.WithKey(&core.RevokeToken{Caller: holder, Target: core.Target{Token: token.Hash{1}}})
	})
	revoker.Rules = append(revoker.Rules, policy.Rule{Path: "auth/token/create", Capabilities: policy.Deny})
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: revoker})

	b.MustApply(b.Login("ci"))
	b.Fill(func() core.Command { return b.Login("ci") })
	b.MustApply(b.Login("admin"))
}

func TestAdministrativePolicies(t *testing.T) {
	t.Parallel()
	b := fsmtest.NewBudgetFixture(t, core.MinMemoryBudget)
	for _, tt := range []struct {
		rule policy.Rule
		want core.Growth
	}{
		{policy.Rule{Glob: true, Capabilities: policy.Update}, core.UpkeepGrowth},
		{policy.Rule{Path: "sys/leases/revoke-prefix/", Glob: true, Capabilities: policy.Sudo}, core.RescueGrowth},
		{policy.Rule{Path: "+/grove/", Glob: true, Segments: true, Capabilities: policy.Sudo}, core.RescueGrowth},
		{policy.Rule{Path: "auth/token/revoke-accessor", Capabilities: policy.Update}, core.UpkeepGrowth},
		{policy.Rule{Path: "auth/+/revoke-accessor", Segments: true, Capabilities: policy.Update}, core.UpkeepGrowth},
		{policy.Rule{Path: "auth/token/+", Segments: true, Capabilities: policy.Update}, core.UpkeepGrowth},
		{policy.Rule{Path: "auth/+/revoke-self", Segments: true, Capabilities: policy.Update}, core.OrdinaryGrowth},
		{policy.Rule{Path: "db/+/x", Segments: true, Capabilities: policy.Update | policy.Sudo}, core.OrdinaryGrowth},
		{policy.Rule{Path: "auth/token/revoke-self", Capabilities: policy.Update}, core.OrdinaryGrowth},
		{policy.Rule{Path: "auth/token/create", Capabilities: policy.Update | policy.Sudo}, core.OrdinaryGrowth},
		{policy.Rule{Path: "sys/", Glob: true, Capabilities: policy.Read}, core.OrdinaryGrowth},
		{policy.Rule{Glob: true, Capabilities: policy.Deny | policy.Sudo}, core.OrdinaryGrowth},
	} {
		b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p", Rules: []policy.Rule{tt.rule}}})
		if got := b.Login("p").Growth(b.M); got != tt.want {
			t.Errorf("%+v: got %v, want %v", tt.rule, got, tt.want)
		}
	}
}
