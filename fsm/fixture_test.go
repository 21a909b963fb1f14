package fsm

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// fixture is a machine under test with its own clock and log position.
type fixture struct {
	*testing.T
	m     *core.Machine
	at    token.Instant
	index uint64
	next  byte
	root  token.Hash
}

func newFixture(t *testing.T) *fixture {
	b := &fixture{T: t, m: registry.NewMachine(), at: token.InstantOf(time.Unix(1_800_000_000, 0)), root: token.Hash{0xff}}
	b.mustApply(&core.Initialize{
		ClusterID: "c", ClusterName: "test",
		Root:     token.Record{Hash: b.root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
		Policies: []policy.Policy{{Name: policy.Default}},
	})
	return b
}

// applyEntry applies commands in one entry. It skips Check, which reads the whole state.
func (b *fixture) applyEntry(cs ...core.Command) []core.Result {
	b.Helper()
	var g core.Group
	for _, c := range cs {
		k, body, err := registry.EncodeCommand(c)
		if err != nil {
			b.Fatal(err)
		}
		g.Items = append(g.Items, core.Item{Kind: k, Body: body})
	}
	b.index++
	rs, err := b.m.Apply(b.index, core.AppendEntry(nil, core.Entry{At: b.at, Groups: []core.Group{g}}))
	if err != nil {
		b.Fatal(err)
	}
	return rs
}

// apply applies one command in an entry of its own.
func (b *fixture) apply(c core.Command) core.Result {
	b.Helper()
	rs := b.applyEntry(c)
	b.check()
	return rs[0]
}

func (b *fixture) mustApply(c core.Command) core.Result {
	b.Helper()
	r := b.apply(c)
	if r.Code != 0 || r.Stale {
		b.Fatalf("%T: code %d %s stale %v, want it applied", c, r.Code, r.Message, r.Stale)
	}
	return r
}

func (b *fixture) wantRefused(code core.Code, text string, c core.Command) {
	b.Helper()
	r := b.apply(c)
	if r.Code != code || !strings.Contains(r.Message, text) {
		b.Errorf("%T: code %d %q, want code %d with %q", c, r.Code, r.Message, code, text)
	}
}

func (b *fixture) wantStale(c core.Command) {
	b.Helper()
	if r := b.apply(c); !r.Stale || r.Code != 0 {
		b.Errorf("%T: code %d %s stale %v, want it stale", c, r.Code, r.Message, r.Stale)
	}
}

// upgradeCluster sets the newest cluster version.
func (b *fixture) upgradeCluster() {
	b.Helper()
	b.mustApply(&core.SetClusterVersion{Version: core.ClusterVersion})
}

func (b *fixture) as(h token.Hash) core.Caller { return core.Caller{Token: h, Epoch: b.m.Epoch()} }

// createToken makes a child of parent (zero: a login without parent) and returns its hash.
func (b *fixture) createToken(parent token.Hash, change func(*token.Record)) token.Hash {
	b.Helper()
	return b.mustApply(b.createCommand(parent, change)).Token.Hash
}

func (b *fixture) createCommand(parent token.Hash, change func(*token.Record)) *core.CreateToken {
	b.next++
	c := &core.CreateToken{Token: token.Record{
		Hash: token.Hash{b.next}, Accessor: token.Accessor(rune('A' + b.next)), Type: token.Service,
		Parent: parent, Path: "auth/token/create", TTL: time.Hour, Renewable: true, Policies: []string{"default"},
	}}
	if !parent.IsZero() {
		c.Caller = b.as(parent)
	}
	if change != nil {
		change(&c.Token)
	}
	return c
}

func (b *fixture) wantAlive(alive bool, hs ...token.Hash) {
	b.Helper()
	for _, h := range hs {
		if _, ok := b.m.Lookup(h, b.at); ok != alive {
			b.Errorf("token %s… alive %v, want %v", h.String()[:4], ok, alive)
		}
	}
}

// clone copies the machine through its snapshot rows.
func (b *fixture) clone() *core.Machine {
	b.Helper()
	return restoreFrozen(b.T, b.m.Freeze())
}

// snapshotAndRestore replaces the machine with one that is restored from its snapshot.
func (b *fixture) snapshotAndRestore() {
	b.Helper()
	b.m = b.clone()
}

// restoreFrozen builds a machine from the snapshot rows of f.
func restoreFrozen(t *testing.T, f *core.Frozen) *core.Machine {
	t.Helper()
	m, err := f.Thaw()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func mustLookup(b *fixture, h token.Hash) token.Record {
	b.Helper()
	rec, ok := b.m.Lookup(h, b.at)
	if !ok {
		b.Fatalf("token %s is dead", h)
	}
	return rec
}

// inputSize returns short in a short run, which has the race detector, and full otherwise.
func inputSize(short, full int) int {
	if testing.Short() {
		return short
	}
	return full
}

// mustApplyAll applies commands in one entry, and checks the state once.
func (b *fixture) mustApplyAll(cs []core.Command) {
	b.Helper()
	for i, r := range b.applyEntry(cs...) {
		if r.Code != 0 || r.Stale {
			b.Fatalf("%T %d: code %d %s stale %v, want it applied", cs[i], i, r.Code, r.Message, r.Stale)
		}
	}
	b.check()
}

func (b *fixture) check() {
	b.Helper()
	if err := b.m.Check(); err != nil {
		b.Fatalf("after entry %d: %v", b.index, err)
	}
}

// largeTest skips a test in a short run: under the race detector, its memory takes seconds.
func largeTest(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("a large state")
	}
}
