package fsmtest

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// Registry is that of package fsm, which does not export it. So every test checks the invariants of
// all features, and there is no second list of them.
var Registry = (*core.Machine)(reflect.ValueOf(fsm.New()).Elem().FieldByName("core").UnsafePointer()).Registry

// Fixture is a machine under test with its own clock and log position.
type Fixture struct {
	*testing.T
	M     *core.Machine
	At    token.Instant
	Index uint64
	Next  byte
	Root  token.Hash
}

func NewFixture(t *testing.T) *Fixture {
	b := &Fixture{T: t, M: Registry.NewMachine(), At: token.InstantOf(time.Unix(1_800_000_000, 0)), Root: token.Hash{0xff}}
	b.MustApply(&core.Initialize{
		ClusterID: "c", ClusterName: "test",
		Root:     token.Record{Hash: b.Root, Accessor: "root", Type: token.Service, Policies: []string{policy.Root}, Path: "auth/token/root"},
		Policies: []policy.Policy{{Name: policy.Default}},
	})
	return b
}

// ApplyEntry applies commands in one entry. It skips Check, which reads the whole state.
func (b *Fixture) ApplyEntry(cs ...core.Command) []core.Result {
	b.Helper()
	var g core.Group
	for _, c := range cs {
		k, body, err := Registry.EncodeCommand(c)
		if err != nil {
			b.Fatal(err)
		}
		g.Items = append(g.Items, core.Item{Kind: k, Body: body})
	}
	b.Index++
	rs, err := b.M.Apply(b.Index, core.AppendEntry(nil, core.Entry{At: b.At, Groups: []core.Group{g}}))
	if err != nil {
		b.Fatal(err)
	}
	return rs
}

// Apply applies one command in an entry of its own. A precheck comes first, and must not contradict it.
func (b *Fixture) Apply(c core.Command) core.Result {
	b.Helper()
	isSwept := b.At == b.M.Meta.At
	early, _, refused := b.M.Precheck(c, b.At)
	rs := b.ApplyEntry(c)
	if refused && isSwept && early.Message != rs[0].Message {
		b.Errorf("%T: got %q from the precheck, and %q from Apply", c, early.Message, rs[0].Message)
	}
	b.Check()
	return rs[0]
}

func (b *Fixture) MustApply(c core.Command) core.Result {
	b.Helper()
	r := b.Apply(c)
	if r.Code != 0 || r.Stale {
		b.Fatalf("%T: code %d %s stale %v, want it applied", c, r.Code, r.Message, r.Stale)
	}
	return r
}

func (b *Fixture) WantRefused(code core.Code, text string, c core.Command) {
	b.Helper()
	r := b.Apply(c)
	if r.Code != code || !strings.Contains(r.Message, text) {
		b.Errorf("%T: code %d %q, want code %d with %q", c, r.Code, r.Message, code, text)
	}
}

func (b *Fixture) WantStale(c core.Command) {
	b.Helper()
	if r := b.Apply(c); !r.Stale || r.Code != 0 {
		b.Errorf("%T: code %d %s stale %v, want it stale", c, r.Code, r.Message, r.Stale)
	}
}

// UpgradeCluster sets the newest cluster version.
func (b *Fixture) UpgradeCluster() {
	b.Helper()
	b.MustApply(&core.SetClusterVersion{Version: core.ClusterVersion})
}

func (b *Fixture) As(h token.Hash) core.Caller { return core.Caller{Token: h, Epoch: b.M.Epoch()} }

// CreateToken makes a child of parent (zero: a login without parent) and returns its hash.
func (b *Fixture) CreateToken(parent token.Hash, change func(*token.Record)) token.Hash {
	b.Helper()
	return b.MustApply(b.CreateCommand(parent, change)).Token.Hash
}

func (b *Fixture) CreateCommand(parent token.Hash, change func(*token.Record)) *core.CreateToken {
	b.Next++
	c := &core.CreateToken{Token: token.Record{
		Hash: token.Hash{b.Next}, Accessor: token.Accessor(rune('A' + b.Next)), Type: token.Service,
		Parent: parent, Path: "auth/token/create", TTL: time.Hour, Renewable: true, Policies: []string{"default"},
	}}
	if !parent.IsZero() {
		c.Caller = b.As(parent)
	}
	if change != nil {
		change(&c.Token)
	}
	return c
}

func (b *Fixture) WantAlive(alive bool, hs ...token.Hash) {
	b.Helper()
	for _, h := range hs {
		if _, ok := b.M.Lookup(h, b.At); ok != alive {
			b.Errorf("token %s… alive %v, want %v", h.String()[:4], ok, alive)
		}
	}
}

// Clone copies the machine through its snapshot rows.
func (b *Fixture) Clone() *core.Machine {
	b.Helper()
	return RestoreFrozen(b.T, b.M.Freeze())
}

// SnapshotAndRestore replaces the machine with one that is restored from its snapshot.
func (b *Fixture) SnapshotAndRestore() {
	b.Helper()
	b.M = b.Clone()
}

// RestoreFrozen builds a machine from the snapshot rows of f.
func RestoreFrozen(t *testing.T, f *core.Frozen) *core.Machine {
	t.Helper()
	m, err := f.Thaw()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func MustLookup(b *Fixture, h token.Hash) token.Record {
	b.Helper()
	rec, ok := b.M.Lookup(h, b.At)
	if !ok {
		b.Fatalf("token %s is dead", h)
	}
	return rec
}

// InputSize returns short in a short run, which has the race detector, and full otherwise.
func InputSize(short, full int) int {
	if testing.Short() {
		return short
	}
	return full
}

// MustApplyAll applies commands in one entry, and checks the state once.
func (b *Fixture) MustApplyAll(cs []core.Command) {
	b.Helper()
	for i, r := range b.ApplyEntry(cs...) {
		if r.Code != 0 || r.Stale {
			b.Fatalf("%T %d: code %d %s stale %v, want it applied", cs[i], i, r.Code, r.Message, r.Stale)
		}
	}
	b.Check()
}

func (b *Fixture) Check() {
	b.Helper()
	if err := b.M.Check(); err != nil {
		b.Fatalf("after entry %d: %v", b.Index, err)
	}
}

// LargeTest skips a test in a short run: under the race detector, its memory takes seconds.
func LargeTest(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("a large state")
	}
}

// Bounds of the work of one command, for any size of the state. Allocations and the number of
// revoked tokens measure the work without a clock. Most allocations come from the LeaseStep leases
// that become revocations in the same entry.
const (
	MaxWorkAllocations = 200_000
	MaxWorkBytes       = 24 << 20
	MaxWorkTokens      = 2 * core.ReclaimStep
)

// Million is the number of tokens, source paths and storage entries.
const Million = 1_000_000

func NthHash(i int) (h token.Hash) {
	binary.BigEndian.PutUint64(h[:], uint64(i)*0x9E3779B97F4A7C15)
	binary.BigEndian.PutUint64(h[8:], uint64(i)+1)
	return h
}
