package fsm

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/failedlogin"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/fsm/token"
)

// budgetFixture has a login method, a secrets engine and an administrator's policy.
type budgetFixture struct {
	*fixture
	serial int
}

func newBudgetFixture(t *testing.T, budget int64) *budgetFixture {
	b := &budgetFixture{fixture: newFixture(t)}
	b.upgradeCluster()
	for _, path := range []string{"auth/users/", "db/"} {
		b.mustApply(&core.EnableMount{Caller: b.as(b.root), Mount: mount.Mount{Path: path, Type: "t", UUID: path, Accessor: path}})
	}
	admin := policy.Policy{Name: "admin", Rules: []policy.Rule{{Glob: true, Capabilities: policy.Update | policy.Sudo}}}
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: admin})
	b.mustApply(&core.DeriveMemoryBudget{Bytes: budget, Node: "a"})
	return b
}

// name returns a new text of 24 bytes.
func (b *budgetFixture) name() string {
	b.serial++
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, b.serial)))[:token.AccessorLength]
}

// child returns the creation of a child of the root token with metadata of its own, if size > 0.
func (b *budgetFixture) child(size int) *core.CreateToken {
	name := b.name()
	rec := token.Record{
		Hash: sha256.Sum256([]byte(name)), Accessor: token.Accessor(name), Type: token.Service, Parent: b.root,
		Path: "auth/token/create", TTL: time.Hour, Renewable: true, Policies: []string{policy.Default},
	}
	if size > 0 {
		rec.Meta = map[string]string{name: strings.Repeat("x", size)}
	}
	return &core.CreateToken{Caller: b.as(b.root), Token: rec}
}

func (b *budgetFixture) transact(path string, writes ...core.Write) *core.Transact {
	return &core.Transact{Caller: b.as(b.root), Mount: path, UUID: path, Writes: writes}
}

func (b *budgetFixture) login(policyName string) *core.Transact {
	c, rec := b.transact("auth/users/"), b.child(1000).Token
	rec.Parent, rec.Policies, rec.Login.Mount = token.Hash{}, []string{policyName}, c.UUID
	rec.Path = "auth/users/login/" + string(rec.Accessor)
	c.Caller.Token, c.Login = token.Hash{}, &core.Login{Token: rec}
	return c
}

func (b *budgetFixture) withKey(c core.Command) core.Command {
	once, err := core.NewOnce(sha256.Sum256([]byte(b.name())), idempotency.Digest{1}, make([]byte, 100), c)
	if err != nil {
		b.Fatal(err)
	}
	return once
}

// newCaller creates a token and returns it as a caller.
func (b *budgetFixture) newCaller() core.Caller {
	c := b.child(0)
	b.applyEntry(c)
	return b.as(c.Token.Hash)
}

// fill applies the commands of next until the budget refuses one.
func (b *budgetFixture) fill(next func() core.Command) {
	b.Helper()
	for range 100_000 {
		if r := b.applyEntry(next())[0]; r.OverBudget() {
			b.check()
			return
		} else if r.Code != 0 || r.Stale {
			b.Fatalf("got %+v, want it applied or over the budget", r)
		}
	}
	b.Fatalf("no refusal at %d bytes", b.m.MemoryUsed())
}

// growthKinds lists ways to enlarge the state, with the area that each fills.
var growthKinds = []struct {
	name, area string
	next       func(b *budgetFixture) core.Command
}{
	{"small tokens", "tokens", func(b *budgetFixture) core.Command { return b.child(0) }},
	{"tokens with metadata", "tokens", func(b *budgetFixture) core.Command { return b.child(10) }},
	{"large tokens", "tokens", func(b *budgetFixture) core.Command { return b.child(60_000) }},
	{"logins", "tokens", func(b *budgetFixture) core.Command { return b.login(policy.Default) }},
	{"leases", "leases", func(b *budgetFixture) core.Command {
		return &leases.IssueLease{Step: *b.transact("db/"), Draft: leases.LeaseDraft{ID: "db/creds/" + b.name(), TTL: time.Hour, MaxTTL: time.Hour}}
	}},
	{"certificates", "certificates", func(b *budgetFixture) core.Command {
		if b.m.MemoryByArea()["certificates"] >= b.m.Budget.Limit()/2 { // certificates get only half of the budget
			return &core.PutSetting{Caller: b.as(b.root), Entry: setting.Entry{Key: b.name(), Value: make([]byte, 1000)}}
		}
		c := authority{b.fixture, ordered.At(b.m.Mounts.Enabled, "db/")}.issueTied(b.root, b.name())
		c.Added[0].Certificate.Bytes = make([]byte, 500)
		return c
	}},
	{"cubbyholes", "cubbyholes", func(b *budgetFixture) core.Command {
		c := &wrapping.WriteCubbyhole{Caller: b.newCaller(), Path: b.name(), Value: make([]byte, 100)}
		if _, alive := b.m.Lookup(c.Caller.Token, b.at); !alive {
			c.Caller = b.as(b.root)
		}
		return c
	}},
	{"wrapped answers", "cubbyholes", func(b *budgetFixture) core.Command {
		rec := b.child(0).Token
		return &wrapping.Wrap{Hash: rec.Hash, Accessor: rec.Accessor, Path: "sys/wrapping/wrap", TTL: time.Hour, Content: make([]byte, 300), Creator: b.root}
	}},
	{"idempotency keys", "idempotency_keys", func(b *budgetFixture) core.Command {
		caller := b.newCaller()
		if _, alive := b.m.Lookup(caller.Token, b.at); !alive {
			caller = b.as(b.root)
		}
		return b.withKey(&core.UseToken{Caller: caller})
	}},
	{"stored entries", "mount_storage", func(b *budgetFixture) core.Command {
		return b.transact("db/", core.Write{Kind: core.WritePut, Key: b.name(), Value: make([]byte, 100)})
	}},
	{"secrets", "secrets", func(b *budgetFixture) core.Command { return b.mountKV().writeSecret(b.name()) }},
	{"policies", "policies", func(b *budgetFixture) core.Command {
		rule := policy.Rule{Path: b.name(), AllowedParameters: map[string][]string{"k": {`"v"`}}}
		return &core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: b.name(), Text: b.name(), Rules: []policy.Rule{rule, {Path: b.name()}}}}
	}},
	{"entities", "entities", func(b *budgetFixture) core.Command {
		name := b.name()
		return &entity.PutEntity{Caller: b.as(b.root), Change: identity.EntityChange{ID: idOf(name), Create: true, Metadata: &map[string]string{"team": name}}}
	}},
	{"groups", "groups", func(b *budgetFixture) core.Command {
		return &entity.PutGroup{Caller: b.as(b.root), Change: identity.GroupChange{ID: idOf(b.name()), Create: true, Policies: &[]string{"aa", "bb"}}}
	}},
	{"roles", "roles", func(b *budgetFixture) core.Command {
		return &core.PutRole{Caller: b.as(b.root), Role: role.Role{Name: b.name(), AllowedPolicies: []string{"aa", "bb"}}}
	}},
	{"settings", "settings", func(b *budgetFixture) core.Command {
		return &core.PutSetting{Caller: b.as(b.root), Entry: setting.Entry{Key: b.name(), Value: make([]byte, 1000)}}
	}},
	{"mounts", "mounts", func(b *budgetFixture) core.Command {
		name := b.name()
		return &core.EnableMount{Caller: b.as(b.root), Mount: mount.Mount{Path: name + "/", Type: "t", UUID: name, Accessor: name, Description: strings.Repeat("x", 5000)}}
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
			b := newBudgetFixture(t, budget)
			before := liveHeap()
			b.fill(func() core.Command { return kind.next(b) })
			heap, used, areas := liveHeap()-before, b.m.MemoryUsed(), b.m.MemoryByArea()
			t.Logf("counted %d bytes, the heap has %d", used, heap)
			if used < budget || used > budget+budget/8 || areas[kind.area] < budget/2 {
				t.Errorf("refused at %d bytes in %v, want about %d, mostly in %s", used, areas, budget, kind.area)
			}
			const buffers = 192 << 10 // the machine keeps the largest token in a buffer and in an event
			if heap > used+buffers || heap < used/3 {
				t.Errorf("the heap has grown by %d bytes, want a little less than the %d that are counted", heap, used)
			}
			if restored := b.clone(); !maps.Equal(restored.MemoryByArea(), areas) || restored.Memory() != b.m.Memory() {
				t.Errorf("a restored replica has %+v in %v, want %+v in %v", restored.Memory(), restored.MemoryByArea(), b.m.Memory(), areas)
			}
			b.wantRefused(core.Unavailable, "grove operator memory", b.child(0))
		})
	}
}

func TestFullBudgetKeepsServing(t *testing.T) {
	t.Parallel()
	for name, budget := range map[string]int64{"at the budget": core.MinMemoryBudget, "far above it": 4 * core.MinMemoryBudget} {
		t.Run(name, func(t *testing.T) {
			b := newBudgetFixture(t, budget)
			holder, limited := b.newCaller(), b.child(0)
			limited.Token.NumUses = 3
			b.mustApply(limited)
			b.mustApply(&wrapping.WriteCubbyhole{Caller: holder, Path: "k", Value: []byte("old")})
			b.mustApply(b.transact("auth/users/", core.Write{Kind: core.WritePut, Key: "user", Value: []byte("password")}))
			b.fill(func() core.Command { return b.child(10_000) })
			b.mustApply(&core.DeriveMemoryBudget{Bytes: core.MinMemoryBudget, Node: "a"})

			b.wantRefused(core.Unavailable, "memory budget", &wrapping.WriteCubbyhole{Caller: b.as(limited.Token.Hash), Path: "k", Value: []byte("v")})
			if left := mustLookup(b.fixture, limited.Token.Hash).UsesLeft; left != 3 {
				t.Errorf("a refused write left %d uses, want 3", left)
			}
			b.wantRefused(core.Unavailable, "memory budget", b.login(policy.Default))
			renew := &core.RenewToken{Caller: holder, Target: core.Target{Token: holder.Token}, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: time.Hour}
			b.mustApply(b.transact("auth/users/", core.Write{Kind: core.WritePut, Key: "user", Value: []byte("a longer password")}))
			first := b.withKey(renew)
			b.mustApply(first)
			b.fill(func() core.Command { return b.withKey(renew) }) // a holder uses up the reserve for keys
			b.wantRefused(core.Replayed, "", first)

			operator := b.child(0)
			operator.Caller, operator.Elevated, operator.Token.Parent, operator.Token.Policies = core.Caller{}, true, token.Hash{}, []string{policy.Root}
			for _, c := range []core.Command{
				renew, b.login("admin"), operator,
				&core.UseToken{Caller: b.as(limited.Token.Hash)},
				&core.ChargeToken{Caller: b.as(limited.Token.Hash), Key: receipt.Key{1}},
				&wrapping.WriteCubbyhole{Caller: holder, Path: "k", Value: []byte("new"), Replaces: true},
				&wrapping.DeleteCubbyhole{Caller: holder, Path: "k"},
				b.transact("auth/users/", core.Write{Kind: core.WriteDelete, Key: "user"}),
				b.withKey(&core.PutLock{Caller: b.as(b.root), Lock: core.Lock{Name: "l", Filter: `meta.team == "a"`}}),
				b.withKey(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: holder.Token}}),
			} {
				b.mustApply(c)
			}
			b.fill(func() core.Command { return b.login("admin") }) // the last reserve is bounded, too

			b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/token/create"})
			b.mustApply(b.child(10_000))
		})
	}
}

func TestOneRevocationMakesRoomForOneToken(t *testing.T) {
	t.Parallel()
	b := newBudgetFixture(t, core.MinMemoryBudget)
	first := b.child(10_000)
	b.mustApply(first)
	b.fill(func() core.Command { return b.child(10_000) })
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: first.Token.Hash}})
	b.mustApply(b.child(10_000))
	b.wantRefused(core.Unavailable, "memory budget", b.child(0))
}

// Renewals cannot be refused, so they must not copy the properties that tokens share.
func TestRenewalsDoNotGrowTheState(t *testing.T) {
	t.Parallel()
	b := newBudgetFixture(t, core.MinMemoryBudget)
	var renewals []core.Command
	for i := range 20 {
		c := b.child(0)
		c.Token.Meta, c.Token.TTL = map[string]string{"shared": strings.Repeat("x", 900)}, time.Hour+time.Duration(i)*time.Second
		b.mustApply(c)
		renewals = append(renewals, &core.RenewToken{Caller: b.as(b.root), Target: core.Target{Token: c.Token.Hash}, Increment: time.Minute, DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour})
	}
	before := b.m.MemoryUsed()
	for i, r := range b.applyEntry(renewals...) {
		if want := time.Hour + time.Duration(i)*time.Second; r.Token == nil || r.Token.TTL != want {
			t.Fatalf("renewal %d: got %+v, want the initial TTL %s", i, r, want)
		}
	}
	if after := b.m.MemoryUsed(); after != before {
		t.Errorf("renewals took the state from %d to %d bytes", before, after)
	}
}

// Strangers and gateways add entries that cannot be refused, so their tables evict within a share.
func TestEvictingTablesStayWithinTheirShare(t *testing.T) {
	t.Parallel()
	b := newBudgetFixture(t, core.MinMemoryBudget)
	limited := b.child(0)
	limited.Token.NumUses = 10_000
	b.mustApply(limited)
	var cs []core.Command
	for range 1000 {
		cs = append(cs, &failedlogin.RecordLoginFailure{Mount: "auth/users/", UUID: "auth/users/", Alias: b.name() + strings.Repeat("x", 400)},
			&core.ChargeToken{Caller: b.as(limited.Token.Hash), Key: sha256.Sum256([]byte(b.name()))})
	}
	b.mustApplyAll(cs)
	const share = core.MinMemoryBudget / core.evictingShare
	for _, area := range []string{"failed_logins", "receipts"} {
		if got := b.m.MemoryByArea()[area]; got < share/2 || got > share+1024 {
			t.Errorf("%s have %d bytes, want about %d", area, got, share)
		}
	}
}

func TestSettingTheBudget(t *testing.T) {
	t.Parallel()
	old := newFixture(t)
	old.mustApply(&core.SetClusterVersion{Version: core.MemoryBudgetVersion - 1})
	old.wantRefused(core.Invalid, "cluster version", &core.DeriveMemoryBudget{Bytes: core.MinMemoryBudget})

	b := newBudgetFixture(t, core.MinMemoryBudget)
	backup := b.clone()
	b.fill(func() core.Command { return b.child(60_000) })
	b.wantRefused(core.Invalid, "1 MiB", &core.PutMemoryBudget{Caller: b.as(b.root), Bytes: -1})
	b.mustApply(&core.PutMemoryBudget{Caller: b.as(b.root), Bytes: 8 << 20})
	b.mustApply(&core.DeriveMemoryBudget{Bytes: core.MinMemoryBudget, Node: "b"})
	b.mustApply(b.child(0))
	if backup.MergeClusterState(b.m); backup.Memory().Limit() != 8<<20 {
		t.Errorf("after a restore the budget is %+v, want the present 8 MiB", backup.Memory())
	}
	b.mustApply(&core.PutMemoryBudget{Caller: b.as(b.root)})
	b.wantRefused(core.Unavailable, "(1 MiB)", b.child(0))
}

// Each class of callers uses up its reserve, and the next class is still served.
func TestReservesOfAFullBudget(t *testing.T) {
	t.Parallel()
	b := newBudgetFixture(t, core.MinMemoryBudget)
	revoker := policy.Policy{Name: "ci", Rules: []policy.Rule{{Path: "auth/token/", Glob: true, Capabilities: policy.Update}}}
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: revoker})
	holder, leaver := b.newCaller(), b.newCaller()
	b.fill(func() core.Command { return b.child(10_000) })

	b.fill(func() core.Command { return b.withKey(&core.UseToken{Caller: holder}) })
	b.wantRefused(core.Unavailable, "without an idempotency key", b.withKey(&core.UseToken{Caller: holder}))
	b.mustApply(b.withKey(&core.RevokeToken{Caller: leaver, Target: core.Target{Token: leaver.Token}}))

	b.fill(func() core.Command {
		return b.withKey(&core.RevokeToken{Caller: holder, Target: core.Target{Token: token.Hash{1}}})
	})
	revoker.Rules = append(revoker.Rules, policy.Rule{Path: "auth/token/create", Capabilities: policy.Deny})
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: revoker})

	b.mustApply(b.login("ci"))
	b.fill(func() core.Command { return b.login("ci") })
	b.mustApply(b.login("admin"))
}

func TestAdministrativePolicies(t *testing.T) {
	t.Parallel()
	b := newBudgetFixture(t, core.MinMemoryBudget)
	for _, tt := range []struct {
		rule policy.Rule
		want core.Growth
	}{
		{policy.Rule{Glob: true, Capabilities: policy.Update}, core.UpkeepGrowth},
		{policy.Rule{Path: "sys/leases/revoke-prefix/", Glob: true, Capabilities: policy.Sudo}, core.rescueGrowth},
		{policy.Rule{Path: "+/grove/", Glob: true, Segments: true, Capabilities: policy.Sudo}, core.rescueGrowth},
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
		b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p", Rules: []policy.Rule{tt.rule}}})
		if got := b.login("p").Growth(b.m); got != tt.want {
			t.Errorf("%+v: got %v, want %v", tt.rule, got, tt.want)
		}
	}
}
