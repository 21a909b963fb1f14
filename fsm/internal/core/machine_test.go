package core_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/change"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

func TestCreateTokenRefusals(t *testing.T) {
	b := fsmtest.NewFixture(t)
	limited := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 5 })
	plain := b.CreateToken(b.Root, func(r *token.Record) { r.Policies = []string{"a", "b"} })
	mortal := b.CreateToken(b.Root, func(r *token.Record) { r.Policies = []string{policy.Root} })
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
		{"immortal without root", "only root tokens may live for ever", b.Root, func(r *token.Record) { r.TTL = 0 }},
		{"same hash", "duplicate ID", b.Root, func(r *token.Record) { r.Hash = plain }},
		{"another's child", "parent of a token is its creator", b.Root, func(r *token.Record) { r.Parent = plain }},
		{"no path", "source path", b.Root, func(r *token.Record) { r.Path = "" }},
		{"unsorted policies", "sorted", b.Root, func(r *token.Record) { r.Policies = []string{"b", "a"} }},
		{"unknown type", "unknown token type", b.Root, func(r *token.Record) { r.Type = 7 }},
		{"negative", "negative", b.Root, func(r *token.Record) { r.Period = -1 }},
		{"no accessor", "accessor", b.Root, func(r *token.Record) { r.Accessor = "" }},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) { b.WantRefused(core.Invalid, tt.text, b.CreateCommand(tt.parent, tt.change)) })
	}
	b.WantRefused(core.Forbidden, "permission denied", b.CreateCommand(token.Hash{0x77}, nil))
	// The use-limited token was charged for the refused creation.
	if rec, _ := b.M.Lookup(limited, b.At); rec.UsesLeft != 4 {
		t.Errorf("uses left %d, want 4", rec.UsesLeft)
	}
}

// TestRootTokenWithoutCaller checks that such a token needs Elevated, a TTL and cluster version 1.
func TestRootTokenWithoutCaller(t *testing.T) {
	b := fsmtest.NewFixture(t)
	create := func(elevated bool, ttl time.Duration) *core.CreateToken {
		c := b.CreateCommand(token.Hash{}, func(r *token.Record) { r.Policies, r.TTL = []string{policy.Root}, ttl })
		c.Elevated = elevated
		return c
	}
	const refusal = "root tokens may not be created"
	b.WantRefused(core.Invalid, refusal, create(true, time.Hour))
	b.UpgradeCluster()
	b.WantRefused(core.Invalid, refusal, create(false, time.Hour))
	b.WantRefused(core.Invalid, refusal, create(true, 0))
	made := b.MustApply(create(true, time.Hour)).Token
	if !made.Orphan() || made.Deadline != b.At.Add(time.Hour) {
		t.Errorf("got %+v, want an orphan that lives for an hour", made)
	}
}

func TestStaleEpochChargesNothing(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses, r.Policies = 2, []string{"default", "p"} })
	old := b.As(h)
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p"}})
	if r := b.Apply(&core.UseToken{Caller: old}); !r.Stale || r.Caller != nil {
		t.Errorf("got %+v, want stale and nothing charged", r)
	}
	if r := b.Apply(&core.UseToken{Caller: old, AnyEpoch: true}); r.Stale || r.Caller.UsesLeft != 1 {
		t.Errorf("got %+v, want a denial charged at any epoch", r)
	}
	if r := b.MustApply(&core.UseToken{Caller: b.As(h)}); r.Caller.UsesLeft != 0 {
		t.Errorf("uses left %d, want 0", r.Caller.UsesLeft)
	}
	b.WantAlive(false, h)
	b.WantRefused(core.Forbidden, "permission denied", &core.UseToken{Caller: b.As(h)})
}

func TestRevokeTree(t *testing.T) {
	b := fsmtest.NewFixture(t)
	rootOf := func(r *token.Record) { r.Policies = []string{policy.Root} }
	a := b.CreateToken(b.Root, rootOf)
	c := b.CreateToken(a, rootOf)
	d := b.CreateToken(c, nil)
	o := b.CreateToken(c, func(r *token.Record) { r.Parent = token.Hash{} })
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: c}})
	b.WantAlive(false, c, d)
	b.WantAlive(true, a, o)
	if r := b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: c}}); r.Count != 0 {
		t.Errorf("revoked twice: count %d, want 0", r.Count)
	}
	b.WantRefused(core.NotFound, "token to revoke not found", &core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Token: d}})
}

func TestRevokeOrphanKeepsChildren(t *testing.T) {
	b := fsmtest.NewFixture(t)
	a := b.CreateToken(b.Root, func(r *token.Record) { r.Policies = []string{policy.Root} })
	c := b.CreateToken(a, nil)
	b.MustApply(&core.RevokeOrphan{Caller: b.As(b.Root), Target: core.Target{Accessor: fsmtest.MustLookup(b, a).Accessor}})
	b.WantAlive(false, a)
	if rec := fsmtest.MustLookup(b, c); !rec.Orphan() {
		t.Errorf("child still has parent %s", rec.Parent)
	}
}

func TestRevokePrefix(t *testing.T) {
	b := fsmtest.NewFixture(t)
	at := func(path string) func(*token.Record) { return func(r *token.Record) { r.Path = path } }
	alice, bob := b.CreateToken(token.Hash{}, at("auth/ci/login/alice")), b.CreateToken(token.Hash{}, at("auth/ci/login/bob"))
	other := b.CreateToken(token.Hash{}, at("auth/cix/login"))
	child := b.CreateToken(alice, nil)
	b.WantRefused(core.Invalid, "prefix", &core.RevokePrefix{Caller: b.As(b.Root)})
	b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci/"})
	b.WantAlive(false, alice, bob, child)
	b.WantAlive(true, other)
	again := b.CreateToken(token.Hash{}, at("auth/ci/login/alice")) // issued afterwards
	b.WantAlive(true, again)
	exact := b.CreateToken(token.Hash{}, at("auth/ci"))
	// the path itself too, whole segments only
	b.MustApply(&core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci"})
	b.WantAlive(false, again, exact)
	b.WantAlive(true, other)
	b.WantRefused(core.Invalid, "prefix", &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "//"})
}

func TestExpiryKillsUnreclaimedTree(t *testing.T) {
	b := fsmtest.NewFixture(t)
	p := b.CreateToken(b.Root, func(r *token.Record) { r.Policies, r.TTL = []string{policy.Root}, time.Minute })
	c := b.CreateToken(p, nil)
	b.At = b.At.Add(time.Minute)
	b.WantAlive(false, p, c)
	if _, ok := b.M.LookupAccessor(b.M.Tokens.Forest.Record(b.M.Tokens.Forest.Find(c)).Accessor, b.At); ok {
		t.Error("child of an expired token found by accessor")
	}
	b.MustApply(&core.ExpireTokens{Limit: 10})
	b.WantAlive(false, p, c)
}

func TestDeadHashCanBeUsedAgain(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, nil)
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	b.CreateToken(b.Root, func(r *token.Record) { r.Hash = h })
	b.At = b.At.Add(2 * time.Hour) // expired, not swept
	b.WantAlive(false, h)
	b.CreateToken(b.Root, func(r *token.Record) { r.Hash = h })
	b.WantAlive(true, h)
}

func TestPolicyRefusals(t *testing.T) {
	b := fsmtest.NewFixture(t)
	root := b.As(b.Root)
	b.WantRefused(core.Invalid, `cannot update "root" policy`, &core.PutPolicy{Caller: root, Policy: policy.Policy{Name: policy.Root}})
	b.WantRefused(core.Invalid, `cannot delete "root" policy`, &core.DeletePolicy{Caller: root, Name: policy.Root})
	b.WantRefused(core.Invalid, "cannot delete default policy", &core.DeletePolicy{Caller: root, Name: policy.Default})
	before := b.M.Epoch()
	b.MustApply(&core.DeletePolicy{Caller: root, Name: "none"})
	if b.M.Epoch() != before {
		t.Error("deleting a policy that is not there changed the epoch")
	}
	b.WantRefused(core.Invalid, "already initialized", &core.Initialize{ClusterID: "x"})
}

func TestSessions(t *testing.T) {
	b := fsmtest.NewFixture(t)
	id := core.SessionID{9}
	h := b.CreateToken(b.Root, func(r *token.Record) { r.NumUses = 3 })
	send := func(low uint64, seqs ...uint64) []core.Result {
		t.Helper()
		g := core.Group{Session: id, Low: low}
		for _, s := range seqs {
			k, body, _ := fsmtest.Registry.EncodeCommand(&core.UseToken{Caller: b.As(h)})
			g.Items = append(g.Items, core.Item{Seq: s, Kind: k, Body: body})
		}
		b.Index++
		rs, err := b.M.Apply(b.Index, core.AppendEntry(nil, core.Entry{At: b.At, Groups: []core.Group{g}}))
		if err != nil {
			t.Fatal(err)
		}
		return rs
	}
	if r := send(1, 1)[0]; r.Code != core.NoSession {
		t.Errorf("without a session: code %d, want NoSession", r.Code)
	}
	b.MustApply(&core.OpenSession{Session: id, Node: "n"})
	b.WantRefused(core.Invalid, "zero session", &core.OpenSession{})
	first := send(1, 1, 2)
	again := send(1, 2, 1)
	if again[0].Caller.UsesLeft != first[1].Caller.UsesLeft || again[1].Caller.UsesLeft != first[0].Caller.UsesLeft {
		t.Errorf("sent again: %+v, want the same answers as %+v", again, first)
	}
	if left := fsmtest.MustLookup(b, h).UsesLeft; left != 1 {
		t.Errorf("uses left %d, want 1", left)
	}
	if r := send(3, 1)[0]; r.Code != core.Invalid {
		t.Errorf("below the low mark: code %d, want Invalid", r.Code)
	}
	b.At = b.At.Add(core.SessionIdle)
	b.MustApply(&core.OpenSession{Session: core.SessionID{10}, Node: "n"})
	if r := send(3, 4)[0]; r.Code != core.NoSession {
		t.Errorf("after a day: code %d, want NoSession", r.Code)
	}
}

func TestOnlyRelatedChangesMakeStale(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, func(r *token.Record) { r.Policies = []string{"p"} })
	old, root := b.As(h), b.As(b.Root)
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "other"}})
	b.MustApply(&core.PutRole{Caller: b.As(b.Root), Role: role.Role{Name: "ci"}})
	b.MustApply(&core.UseToken{Caller: old})
	b.MustApply(&core.DeletePolicy{Caller: root, Name: "other"})
	if r := b.Apply(&core.PutRole{Caller: root, Role: role.Role{Name: "ci"}}); !r.Stale {
		t.Error("a role that was read before another wrote it was overwritten")
	}
	inRole := func(r *token.Record) { r.Role = "ci" }
	create := b.CreateCommand(b.Root, inRole)
	create.Caller.Epoch = root.Epoch
	if r := b.Apply(create); !r.Stale {
		t.Error("a token was made by a role that has changed since")
	}
	b.MustApply(&core.PutMount{Caller: b.As(b.Root), Mount: mount.Mount{Path: "auth/token/", Type: "token"}})
	create = b.CreateCommand(b.Root, nil)
	create.Caller.Epoch = old.Epoch
	if r := b.Apply(create); !r.Stale {
		t.Error("a token was made with TTLs of a mount that has changed since")
	}
	b.MustApply(&core.DeletePolicy{Caller: b.As(b.Root), Name: "p"}) // does not exist: no change
	b.MustApply(&core.UseToken{Caller: old})
	b.MustApply(&core.PutPolicy{Caller: b.As(b.Root), Policy: policy.Policy{Name: "p"}})
	if r := b.Apply(&core.UseToken{Caller: old}); !r.Stale {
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
