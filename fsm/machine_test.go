package fsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/change"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

func TestCreateTokenRefusals(t *testing.T) {
	b := newFixture(t)
	limited := b.createToken(b.root, func(r *token.Record) { r.NumUses = 5 })
	plain := b.createToken(b.root, func(r *token.Record) { r.Policies = []string{"a", "b"} })
	mortal := b.createToken(b.root, func(r *token.Record) { r.Policies = []string{policy.Root} })
	tests := []struct {
		name, text string
		parent     token.Hash
		change     func(*token.Record)
	}{
		{"limited parent", "restricted use token cannot generate child tokens", limited, nil},
		{"more than the parent has", "child policies must be subset of parent", plain, func(r *token.Record) { r.Policies = []string{"a", "z"} }},
		{"root from a mortal", "root tokens may not be created", plain, func(r *token.Record) { r.Policies = []string{policy.Root} }},
		{"root from a login", "root tokens may not be created", token.Hash{}, func(r *token.Record) { r.Policies = []string{policy.Root} }},
		{"immortal from an expiring root", "expiring root tokens cannot", mortal, func(r *token.Record) { r.Policies, r.TTL = []string{policy.Root}, 0 }},
		{"immortal without root", "only root tokens may live for ever", b.root, func(r *token.Record) { r.TTL = 0 }},
		{"same hash", "duplicate ID", b.root, func(r *token.Record) { r.Hash = plain }},
		{"another's child", "parent of a token is its creator", b.root, func(r *token.Record) { r.Parent = plain }},
		{"no path", "source path", b.root, func(r *token.Record) { r.Path = "" }},
		{"unsorted policies", "sorted", b.root, func(r *token.Record) { r.Policies = []string{"b", "a"} }},
		{"unknown type", "unknown token type", b.root, func(r *token.Record) { r.Type = 7 }},
		{"negative", "negative", b.root, func(r *token.Record) { r.Period = -1 }},
		{"no accessor", "accessor", b.root, func(r *token.Record) { r.Accessor = "" }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { b.wantRefused(core.Invalid, tt.text, b.createCommand(tt.parent, tt.change)) })
	}
	b.wantRefused(core.Forbidden, "permission denied", b.createCommand(token.Hash{0x77}, nil))
	// The use-limited token was charged for the refused creation.
	if rec, _ := b.m.Lookup(limited, b.at); rec.UsesLeft != 4 {
		t.Errorf("uses left %d, want 4", rec.UsesLeft)
	}
}

// TestRootTokenWithoutCaller checks that such a token needs Elevated, a TTL and cluster version 1.
func TestRootTokenWithoutCaller(t *testing.T) {
	b := newFixture(t)
	create := func(elevated bool, ttl time.Duration) *core.CreateToken {
		c := b.createCommand(token.Hash{}, func(r *token.Record) { r.Policies, r.TTL = []string{policy.Root}, ttl })
		c.Elevated = elevated
		return c
	}
	const refusal = "root tokens may not be created"
	b.wantRefused(core.Invalid, refusal, create(true, time.Hour))
	b.upgradeCluster()
	b.wantRefused(core.Invalid, refusal, create(false, time.Hour))
	b.wantRefused(core.Invalid, refusal, create(true, 0))
	made := b.mustApply(create(true, time.Hour)).Token
	if !made.Orphan() || made.Deadline != b.at.Add(time.Hour) {
		t.Errorf("got %+v, want an orphan that lives for an hour", made)
	}
}

func TestStaleEpochChargesNothing(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, func(r *token.Record) { r.NumUses, r.Policies = 2, []string{"default", "p"} })
	old := b.as(h)
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p"}})
	if r := b.apply(&core.UseToken{Caller: old}); !r.Stale || r.Caller != nil {
		t.Errorf("got %+v, want stale and nothing charged", r)
	}
	if r := b.apply(&core.UseToken{Caller: old, AnyEpoch: true}); r.Stale || r.Caller.UsesLeft != 1 {
		t.Errorf("got %+v, want a denial charged at any epoch", r)
	}
	if r := b.mustApply(&core.UseToken{Caller: b.as(h)}); r.Caller.UsesLeft != 0 {
		t.Errorf("uses left %d, want 0", r.Caller.UsesLeft)
	}
	b.wantAlive(false, h)
	b.wantRefused(core.Forbidden, "permission denied", &core.UseToken{Caller: b.as(h)})
}

func TestRevokeTree(t *testing.T) {
	b := newFixture(t)
	rootOf := func(r *token.Record) { r.Policies = []string{policy.Root} }
	a := b.createToken(b.root, rootOf)
	c := b.createToken(a, rootOf)
	d := b.createToken(c, nil)
	o := b.createToken(c, func(r *token.Record) { r.Parent = token.Hash{} })
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: c}})
	b.wantAlive(false, c, d)
	b.wantAlive(true, a, o)
	if r := b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: c}}); r.Count != 0 {
		t.Errorf("revoked twice: count %d, want 0", r.Count)
	}
	b.wantRefused(core.NotFound, "token to revoke not found", &core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Token: d}})
}

func TestRevokeOrphanKeepsChildren(t *testing.T) {
	b := newFixture(t)
	a := b.createToken(b.root, func(r *token.Record) { r.Policies = []string{policy.Root} })
	c := b.createToken(a, nil)
	b.mustApply(&core.RevokeOrphan{Caller: b.as(b.root), Target: core.Target{Accessor: mustLookup(b, a).Accessor}})
	b.wantAlive(false, a)
	if rec := mustLookup(b, c); !rec.Orphan() {
		t.Errorf("child still has parent %s", rec.Parent)
	}
}

func TestRevokePrefix(t *testing.T) {
	b := newFixture(t)
	at := func(path string) func(*token.Record) { return func(r *token.Record) { r.Path = path } }
	alice, bob := b.createToken(token.Hash{}, at("auth/ci/login/alice")), b.createToken(token.Hash{}, at("auth/ci/login/bob"))
	other := b.createToken(token.Hash{}, at("auth/cix/login"))
	child := b.createToken(alice, nil)
	b.wantRefused(core.Invalid, "prefix", &core.RevokePrefix{Caller: b.as(b.root)})
	b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/ci/"})
	b.wantAlive(false, alice, bob, child)
	b.wantAlive(true, other)
	again := b.createToken(token.Hash{}, at("auth/ci/login/alice")) // issued afterwards
	b.wantAlive(true, again)
	exact := b.createToken(token.Hash{}, at("auth/ci"))
	// the path itself too, whole segments only
	b.mustApply(&core.RevokePrefix{Caller: b.as(b.root), Prefix: "auth/ci"})
	b.wantAlive(false, again, exact)
	b.wantAlive(true, other)
	b.wantRefused(core.Invalid, "prefix", &core.RevokePrefix{Caller: b.as(b.root), Prefix: "//"})
}

func TestExpiryKillsUnreclaimedTree(t *testing.T) {
	b := newFixture(t)
	p := b.createToken(b.root, func(r *token.Record) { r.Policies, r.TTL = []string{policy.Root}, time.Minute })
	c := b.createToken(p, nil)
	b.at = b.at.Add(time.Minute)
	b.wantAlive(false, p, c)
	if _, ok := b.m.LookupAccessor(b.m.Tokens.Forest.Record(b.m.Tokens.Forest.Find(c)).Accessor, b.at); ok {
		t.Error("child of an expired token found by accessor")
	}
	b.mustApply(&core.ExpireTokens{Limit: 10})
	b.wantAlive(false, p, c)
}

func TestDeadHashCanBeUsedAgain(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, nil)
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	b.createToken(b.root, func(r *token.Record) { r.Hash = h })
	b.at = b.at.Add(2 * time.Hour) // expired, not swept
	b.wantAlive(false, h)
	b.createToken(b.root, func(r *token.Record) { r.Hash = h })
	b.wantAlive(true, h)
}

func TestPolicyRefusals(t *testing.T) {
	b := newFixture(t)
	root := b.as(b.root)
	b.wantRefused(core.Invalid, `cannot update "root" policy`, &core.PutPolicy{Caller: root, Policy: policy.Policy{Name: policy.Root}})
	b.wantRefused(core.Invalid, `cannot delete "root" policy`, &core.DeletePolicy{Caller: root, Name: policy.Root})
	b.wantRefused(core.Invalid, "cannot delete default policy", &core.DeletePolicy{Caller: root, Name: policy.Default})
	before := b.m.Epoch()
	b.mustApply(&core.DeletePolicy{Caller: root, Name: "none"})
	if b.m.Epoch() != before {
		t.Error("deleting a policy that is not there changed the epoch")
	}
	b.wantRefused(core.Invalid, "already initialized", &core.Initialize{ClusterID: "x"})
}

func TestSessions(t *testing.T) {
	b := newFixture(t)
	id := core.SessionID{9}
	h := b.createToken(b.root, func(r *token.Record) { r.NumUses = 3 })
	send := func(low uint64, seqs ...uint64) []core.Result {
		t.Helper()
		g := core.Group{Session: id, Low: low}
		for _, s := range seqs {
			k, body, _ := registry.EncodeCommand(&core.UseToken{Caller: b.as(h)})
			g.Items = append(g.Items, core.Item{Seq: s, Kind: k, Body: body})
		}
		b.index++
		rs, err := b.m.Apply(b.index, core.AppendEntry(nil, core.Entry{At: b.at, Groups: []core.Group{g}}))
		if err != nil {
			t.Fatal(err)
		}
		return rs
	}
	if r := send(1, 1)[0]; r.Code != core.NoSession {
		t.Errorf("without a session: code %d, want NoSession", r.Code)
	}
	b.mustApply(&core.OpenSession{Session: id, Node: "n"})
	b.wantRefused(core.Invalid, "zero session", &core.OpenSession{})
	first := send(1, 1, 2)
	again := send(1, 2, 1)
	if again[0].Caller.UsesLeft != first[1].Caller.UsesLeft || again[1].Caller.UsesLeft != first[0].Caller.UsesLeft {
		t.Errorf("sent again: %+v, want the same answers as %+v", again, first)
	}
	if left := mustLookup(b, h).UsesLeft; left != 1 {
		t.Errorf("uses left %d, want 1", left)
	}
	if r := send(3, 1)[0]; r.Code != core.Invalid {
		t.Errorf("below the low mark: code %d, want Invalid", r.Code)
	}
	b.at = b.at.Add(core.SessionIdle)
	b.mustApply(&core.OpenSession{Session: core.SessionID{10}, Node: "n"})
	if r := send(3, 4)[0]; r.Code != core.NoSession {
		t.Errorf("after a day: code %d, want NoSession", r.Code)
	}
}

func TestOnlyRelatedChangesMakeStale(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, func(r *token.Record) { r.Policies = []string{"p"} })
	old, root := b.as(h), b.as(b.root)
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "other"}})
	b.mustApply(&core.PutRole{Caller: b.as(b.root), Role: role.Role{Name: "ci"}})
	b.mustApply(&core.UseToken{Caller: old})
	b.mustApply(&core.DeletePolicy{Caller: root, Name: "other"})
	if r := b.apply(&core.PutRole{Caller: root, Role: role.Role{Name: "ci"}}); !r.Stale {
		t.Error("a role that was read before another wrote it was overwritten")
	}
	inRole := func(r *token.Record) { r.Role = "ci" }
	create := b.createCommand(b.root, inRole)
	create.Caller.Epoch = root.Epoch
	if r := b.apply(create); !r.Stale {
		t.Error("a token was made by a role that has changed since")
	}
	b.mustApply(&core.PutMount{Caller: b.as(b.root), Mount: mount.Mount{Path: "auth/token/", Type: "token"}})
	create = b.createCommand(b.root, nil)
	create.Caller.Epoch = old.Epoch
	if r := b.apply(create); !r.Stale {
		t.Error("a token was made with TTLs of a mount that has changed since")
	}
	b.mustApply(&core.DeletePolicy{Caller: b.as(b.root), Name: "p"}) // does not exist: no change
	b.mustApply(&core.UseToken{Caller: old})
	b.mustApply(&core.PutPolicy{Caller: b.as(b.root), Policy: policy.Policy{Name: "p"}})
	if r := b.apply(&core.UseToken{Caller: old}); !r.Stale {
		t.Error("one of the caller's policies changed, and it was not noticed")
	}
}

func TestChangesAreBounded(t *testing.T) {
	l, last := change.NewLog(0), uint64(3*change.MaxKeys)
	for e := uint64(1); e <= last; e++ {
		l.Record(core.PolicyKey(fmt.Sprint(e%(change.MaxKeys+100))), e)
	}
	if err := l.Check(last); err != nil || len(l.Freeze()) > 2*change.MaxKeys || l.Floor == 0 {
		t.Errorf("%d queued, floor %d, error %v", len(l.Freeze()), l.Floor, err)
	}
	for _, e := range l.Freeze().Latest() {
		if e.Epoch <= l.Floor {
			t.Fatalf("%+v is remembered below the floor %d", e, l.Floor)
		}
	}
}
