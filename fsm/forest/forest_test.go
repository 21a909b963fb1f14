package forest

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// testForest is a forest whose tokens have one-letter names.
type testForest struct {
	testing.TB
	*Forest
}

// tokenRecord describes a token of a testForest. An empty path means auth/token/create.
type tokenRecord struct {
	name, parent, path string
	deadline           token.Instant
}

func newTestForest(tb testing.TB, tokens ...tokenRecord) *testForest {
	tb.Helper()
	g := &testForest{TB: tb, Forest: New()}
	for _, s := range tokens {
		g.insert(s)
	}
	return g
}

func (g *testForest) insert(s tokenRecord) {
	g.Helper()
	rec := plainRecord(int(s.name[0]), cmp.Or(s.path, "auth/token/create"), s.deadline)
	if _, err := g.Insert(rec, g.ref(s.parent)); err != nil {
		g.Fatalf("Insert %s: %v", s.name, err)
	}
}

func (g *testForest) ref(name string) Ref {
	if name == "" {
		return 0
	}
	return g.Find(hashOf(int(name[0])))
}

func (g *testForest) nameOf(r Ref) string {
	for c := 'a'; c <= 'z'; c++ {
		if g.ref(string(c)) == r {
			return string(c)
		}
	}
	return "?"
}

// alive returns the names of the live tokens, sorted.
func (g *testForest) alive(now token.Instant) string {
	var s []string
	for c := 'a'; c <= 'z'; c++ {
		if g.Alive(g.ref(string(c)), now) {
			s = append(s, string(c))
		}
	}
	return strings.Join(s, "")
}

// family is a with children b and e, b with child c, c with child d; x alone.
var family = []tokenRecord{
	{name: "a"}, {name: "b", parent: "a"}, {name: "c", parent: "b"}, {name: "d", parent: "c"}, {name: "e", parent: "a"},
	{name: "x", path: "auth/ci/login/x"},
}

func with(base []tokenRecord, more ...tokenRecord) []tokenRecord {
	return append(slices.Clone(base), more...)
}

// deaths are scenarios of revocation and expiry. want names the tokens that are alive at now.
var deaths = []struct {
	name   string
	tokens []tokenRecord
	do     func(*testForest)
	now    token.Instant
	want   string
}{
	{name: "nothing", tokens: family, do: func(*testForest) {}, want: "abcdex"},
	{name: "revoke a root", tokens: family, do: func(g *testForest) { g.Revoke(g.ref("a")) }, want: "x"},
	{name: "revoke in the middle", tokens: family, do: func(g *testForest) { g.Revoke(g.ref("b")) }, want: "aex"},
	{name: "revoke a leaf", tokens: family, do: func(g *testForest) { g.Revoke(g.ref("d")) }, want: "abcex"},
	{name: "revoke twice", tokens: family, do: func(g *testForest) {
		g.Revoke(g.ref("b"))
		g.Revoke(g.ref("b"))
	}, want: "aex"},
	{name: "revoke a child, then its ancestor", tokens: family, do: func(g *testForest) {
		g.Revoke(g.ref("c"))
		g.Revoke(g.ref("a"))
	}, want: "x"},
	{name: "revoke an ancestor, then its child", tokens: family, do: func(g *testForest) {
		g.Revoke(g.ref("a"))
		g.Revoke(g.ref("c"))
	}, want: "x"},
	{name: "revoke root, leaves, then what is between", tokens: []tokenRecord{
		{name: "a"}, {name: "b", parent: "a"}, {name: "c", parent: "b"}, {name: "d", parent: "a"}, {name: "e", parent: "d"},
	}, do: func(g *testForest) { // reclaiming in plain queue order would take six steps
		for _, name := range []string{"a", "c", "e", "b", "d"} {
			g.Revoke(g.ref(name))
		}
	}, want: ""},
	{name: "revoke an orphan", tokens: family, do: func(g *testForest) { g.RevokeOrphan(g.ref("b")) }, want: "acdex"},
	{name: "revoke an orphan twice", tokens: family, do: func(g *testForest) {
		g.RevokeOrphan(g.ref("b"))
		g.RevokeOrphan(g.ref("b"))
	}, want: "acdex"},
	{name: "orphans survive their former grandparent", tokens: family, do: func(g *testForest) {
		g.RevokeOrphan(g.ref("b"))
		g.Revoke(g.ref("a"))
	}, want: "cdx"},
	{name: "orphans survive a revoke of the dead parent", tokens: family, do: func(g *testForest) {
		g.RevokeOrphan(g.ref("b"))
		g.Revoke(g.ref("b"))
	}, want: "acdex"},
	{name: "revoke-orphan below a dead ancestor revives no token", tokens: family, do: func(g *testForest) {
		g.Revoke(g.ref("a"))
		g.RevokeOrphan(g.ref("b"))
	}, want: "x"},
	{name: "revoke-orphan of a revoked token revives no token", tokens: family, do: func(g *testForest) {
		g.Revoke(g.ref("b"))
		g.RevokeOrphan(g.ref("b"))
	}, want: "aex"},
	{name: "revoke-orphan on a dead path revives no token", tokens: with(family, tokenRecord{name: "y", parent: "x"}), do: func(g *testForest) {
		g.RevokePrefix("auth/ci/")
		g.RevokeOrphan(g.ref("x"))
	}, want: "abcde"},
	{name: "deadline of a root", tokens: []tokenRecord{{name: "a", deadline: 9}, {name: "b", parent: "a"}, {name: "c", parent: "b", deadline: 20}}, do: func(*testForest) {}, now: 9, want: ""},
	{name: "just before the deadline", tokens: []tokenRecord{{name: "a", deadline: 9}, {name: "b", parent: "a"}}, do: func(*testForest) {}, now: 8, want: "ab"},
	{name: "deadline in the middle", tokens: []tokenRecord{{name: "a"}, {name: "b", parent: "a", deadline: 9}, {name: "c", parent: "b"}}, do: func(*testForest) {}, now: 9, want: "a"},
	{name: "renewed in time", tokens: []tokenRecord{{name: "a", deadline: 9}, {name: "b", parent: "a"}}, do: func(g *testForest) {
		g.Renew(g.ref("a"), 12, 8, 4)
	}, now: 11, want: "ab"},
	{name: "renewed for less", tokens: []tokenRecord{{name: "a", deadline: 9}, {name: "b", parent: "a"}}, do: func(g *testForest) {
		g.Renew(g.ref("a"), 5, 1, 4)
	}, now: 5, want: ""},
	{name: "a revoked token cannot be renewed", tokens: []tokenRecord{{name: "a", deadline: 9}}, do: func(g *testForest) {
		g.Revoke(g.ref("a"))
		g.Renew(g.ref("a"), 12, 8, 4)
	}, now: 8, want: ""},
	{name: "expired with limit", tokens: []tokenRecord{{name: "a", deadline: 9}, {name: "b", deadline: 7}, {name: "c", deadline: 8}}, do: func(g *testForest) {
		if n := g.Expire(9, 2); n != 2 || g.NextDeadline() != 9 {
			g.Fatalf("Expire = %d, next is %d", n, g.NextDeadline())
		}
	}, now: 9, want: ""},
	{name: "expired after its ancestor was revoked", tokens: []tokenRecord{{name: "a", deadline: 3}, {name: "b", parent: "a", deadline: 2}, {name: "c", parent: "b"}, {name: "z"}}, do: func(g *testForest) {
		g.Revoke(g.ref("a"))
		g.Expire(5, 10)
	}, now: 5, want: "z"},
	{name: "prefix", tokens: with(family, tokenRecord{name: "y", parent: "x"}, tokenRecord{name: "z", parent: "a", path: "auth/ci"}), do: func(g *testForest) {
		if n := g.RevokePrefix("auth/ci"); n != 2 {
			g.Fatalf("RevokePrefix named %d", n)
		}
	}, want: "abcde"},
	{name: "prefix that is no path", tokens: family, do: func(g *testForest) {
		if n := g.RevokePrefix("auth/ci/login/xy"); n != 0 {
			g.Fatalf("RevokePrefix named %d", n)
		}
	}, want: "abcdex"},
	{name: "prefix twice", tokens: family, do: func(g *testForest) {
		g.RevokePrefix("auth/ci")
		if n := g.RevokePrefix("auth/ci"); n != 0 {
			g.Fatalf("RevokePrefix named %d", n)
		}
	}, want: "abcde"},
	{name: "a new token on a path that was revoked", tokens: family, do: func(g *testForest) {
		g.RevokePrefix("auth/ci")
		g.insert(tokenRecord{name: "y", path: "auth/ci/login/x"})
		g.insert(tokenRecord{name: "z", path: "auth/ci/login/x"})
	}, want: "abcdeyz"},
	{name: "the same path three times", tokens: family, do: func(g *testForest) {
		g.RevokePrefix("auth/ci")
		g.insert(tokenRecord{name: "y", path: "auth/ci/login/x"})
		g.RevokePrefix("auth/ci")
		g.insert(tokenRecord{name: "z", path: "auth/ci/login/x"})
	}, want: "abcdez"},
	{name: "revoked, then its path", tokens: family, do: func(g *testForest) {
		g.Revoke(g.ref("x"))
		if n := g.RevokePrefix("auth/ci"); n != 0 {
			g.Fatalf("RevokePrefix named %d", n)
		}
	}, want: "abcde"},
	{name: "everything", tokens: family, do: func(g *testForest) { g.RevokePrefix("") }, want: ""},
}

func TestDeath(t *testing.T) {
	t.Parallel()
	for _, c := range deaths {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newTestForest(t, c.tokens...)
			c.do(g)
			verifyDeath(g, c.now, c.want)
		})
	}
}

// verifyDeath expects exactly the tokens in want to be alive: immediately, after a restore, and
// after each reclaim step.
func verifyDeath(g *testForest, now token.Instant, want string) {
	g.Helper()
	for _, f := range []*Forest{restored(g, g.Freeze()), g.Forest} {
		h := &testForest{TB: g.TB, Forest: f}
		h.wantAlive(now, want)
		h.Expire(now, 100)
		h.wantAlive(now, want)
		for steps := h.Len(); h.Pending(); steps-- {
			if steps == 0 {
				g.Fatal("reclaiming takes more than one step a token")
			}
			h.Reclaim(1)
			check(g, h.Forest)
			h.wantAlive(now, want)
			h.Forest = restored(g, h.Freeze())
		}
		if h.Len() != len(want) {
			g.Fatalf("%d tokens are left, want %q", h.Len(), want)
		}
	}
}

func (g *testForest) wantAlive(now token.Instant, want string) {
	g.Helper()
	check(g, g.Forest)
	if got := g.alive(now); got != want || g.CountAlive(now) != uint64(len(want)) {
		g.Fatalf("alive are %q (%d counted), want %q", got, g.CountAlive(now), want)
	}
	for most, dead := 0, g.Len()-len(want); most <= g.Len(); most++ {
		if n, ok := g.CountAliveWithin(now, most); ok != (most >= dead) || ok && n != uint64(len(want)) {
			g.Fatalf("with at most %d dead %d are counted (%v), want %d, and %d are dead", most, n, ok, len(want), dead)
		}
	}
}

func TestInsertRefuses(t *testing.T) {
	t.Parallel()
	g := newTestForest(t, with(family, tokenRecord{name: "k", path: "auth/gone"}, tokenRecord{name: "m", deadline: 50})...)
	g.Revoke(g.ref("b"))
	g.RevokePrefix("auth/gone")
	fresh := func(change func(*token.Record)) *token.Record {
		rec := plainRecord(500, "auth/token/create", 0)
		rec.Created = 50
		change(rec)
		return rec
	}
	before := rows(t, g.Freeze())
	for _, c := range []struct {
		name   string
		rec    *token.Record
		parent string
		want   error
	}{
		{"hash of a living token", fresh(func(r *token.Record) { r.Hash = hashOf('a') }), "", ErrDuplicateHash},
		{"hash of a dead token", fresh(func(r *token.Record) { r.Hash = hashOf('d') }), "", ErrDuplicateHash},
		{"accessor of a living token", fresh(func(r *token.Record) { r.Accessor = accessorOf('a') }), "", ErrDuplicateAccessor},
		{"accessor of a dead token", fresh(func(r *token.Record) { r.Accessor = accessorOf('d') }), "", ErrDuplicateAccessor},
		{"no hash", fresh(func(r *token.Record) { r.Hash = token.Hash{} }), "", ErrNameless},
		{"no accessor", fresh(func(r *token.Record) { r.Accessor = "" }), "", ErrNameless},
		{"parent revoked", fresh(func(*token.Record) {}), "b", ErrDeadParent},
		{"grandparent revoked", fresh(func(*token.Record) {}), "d", ErrDeadParent},
		{"parent on a dead path", fresh(func(*token.Record) {}), "k", ErrDeadParent},
		{"parent past its deadline", fresh(func(*token.Record) {}), "m", ErrDeadParent},
	} {
		if r, err := g.Insert(c.rec, g.ref(c.parent)); r != 0 || !errors.Is(err, c.want) {
			t.Errorf("%s: Insert = %d, %v, want %v", c.name, r, err, c.want)
		}
	}
	check(t, g.Forest)
	sameRows(t, "after refusals", rows(t, g.Freeze()), before)
}

func TestRecordIsACopy(t *testing.T) {
	t.Parallel()
	f := New()
	rec := plainRecord(1, "auth/token/create", 0)
	rec.Meta, rec.BoundCIDRs = map[string]string{"team": "a"}, []string{"10.0.0.0/8"}
	rec.ExplicitMax, rec.Period, rec.NumUses, rec.UsesLeft, rec.Role = math.MaxInt64, math.MinInt64, math.MaxUint32, 7, "ro"
	want := *rec
	want.Meta, want.BoundCIDRs, want.Policies = map[string]string{"team": "a"}, []string{"10.0.0.0/8"}, slices.Clone(rec.Policies)
	r := mustInsert(t, f, rec, 0)
	rec.Meta["team"], rec.BoundCIDRs[0], rec.Policies[0] = "b", "", "root"
	got := f.Record(r)
	sameRecord(t, got, want)
	got.Meta["team"], got.BoundCIDRs[0], got.Policies[0] = "c", "", "root"
	sameRecord(t, f.Record(r), want)
}

func TestAccessorsOfAnyLength(t *testing.T) {
	t.Parallel()
	f := New()
	for n := 1; n <= 300; n++ {
		rec := plainRecord(n, "auth/token/create", 0)
		rec.Accessor = token.Accessor(strings.Repeat("x", n))
		r := mustInsert(t, f, rec, 0)
		if got := f.Record(r).Accessor; got != rec.Accessor || f.FindAccessor(rec.Accessor) != r {
			t.Fatalf("accessor of %d characters comes back as %q", n, got)
		}
	}
	for n := 1; n <= 300; n += 2 {
		f.Revoke(f.FindAccessor(token.Accessor(strings.Repeat("x", n))))
	}
	f.Reclaim(f.Len())
	for n := 1; n <= 300; n++ {
		if found := f.FindAccessor(token.Accessor(strings.Repeat("x", n))) != 0; found != (n%2 == 0) {
			t.Fatalf("accessor of %d characters found: %v", n, found)
		}
	}
	check(t, f)
}

func TestHasPolicy(t *testing.T) {
	t.Parallel()
	g := newTestForest(t, tokenRecord{name: "a"})
	for name, want := range map[string]bool{"default": true, "dev": true, "de": false, "": false, "root": false} {
		if got := g.Token(g.ref("a")).HasPolicy(name); got != want {
			t.Errorf("HasPolicy(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestChargeStopsAtZero(t *testing.T) {
	t.Parallel()
	f := New()
	rec := plainRecord(1, "p", 0)
	rec.NumUses, rec.UsesLeft = 2, 2
	r, _ := f.Insert(rec, 0)
	for _, want := range []uint32{1, 0, 0} {
		if got := f.Token(r).Charge(); got != want || f.Token(r).UsesLeft() != want {
			t.Fatalf("Charge left %d, want %d", got, want)
		}
	}
	if !f.Token(r).UseLimited() {
		t.Error("a limited token is not Limited when it is used up")
	}
}

func TestExpireOrder(t *testing.T) {
	t.Parallel()
	f := New()
	for n := range 3000 {
		mustInsert(t, f, plainRecord(n, "p", token.Instant(1+n%7)), 0)
	}
	for n := 0; n < 3000; n += 5 {
		// 0 for every 55th: no deadline
		f.Renew(f.Find(hashOf(n)), token.Instant(n%11), 1, time.Second)
	}
	var last token.Record
	for f.NextDeadline() != 0 {
		r := f.deadlines.heap.at(0).ref
		rec := f.Record(r)
		if c := cmp.Or(cmp.Compare(last.Deadline, rec.Deadline), slices.Compare(last.Hash[:], rec.Hash[:])); c >= 0 {
			t.Fatalf("(%d, %s) comes after (%d, %s)", rec.Deadline, rec.Hash, last.Deadline, last.Hash)
		}
		last = rec
		if n := f.Expire(100, 1); n != 1 || f.Alive(r, 0) {
			t.Fatalf("Expire = %d", n)
		}
	}
	check(t, f)
	f.Reclaim(f.Len())
	if want := 3000/55 + 1; f.Len() != want {
		t.Fatalf("%d tokens live for ever, want %d", f.Len(), want)
	}
}

func TestLiveViewPaths(t *testing.T) {
	t.Parallel()
	g := newTestForest(t, tokenRecord{name: "a", path: "b/c"}, tokenRecord{name: "b", path: "a"}, tokenRecord{name: "c", path: "b"},
		tokenRecord{name: "d", path: "b/c"}, tokenRecord{name: "e", path: "bb"}, tokenRecord{name: "f", path: "b/d"}, tokenRecord{name: "g", path: "b/d", deadline: 5})
	z := g.Freeze()
	for prefix, want := range map[string]string{"": "a:b b/c:da b/d:f b:c bb:e", "b/": "b/c:da b/d:f", "b/c": "b/c:da", "c": "", "a": "a:b"} {
		var got []string
		for path, refs := range z.LiveView(5).Paths(prefix) {
			s := path + ":"
			for r := range refs {
				s += g.nameOf(r)
			}
			got = append(got, s)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != want {
			t.Errorf("Paths(%q) = %q, want %q", prefix, got, want)
		}
	}
	n := 0
	for _, refs := range z.LiveView(5).Paths("") {
		for range refs {
			n++
			break
		}
		if n == 2 {
			break
		}
	}
	if n != 2 {
		t.Errorf("Paths went on to %d paths after it was stopped", n)
	}
}

// TestExpireOrderOfNearHashes checks the order of hashes that agree in the prefix that the heap
// stores.
func TestExpireOrderOfNearHashes(t *testing.T) {
	t.Parallel()
	f := New()
	for _, last := range []byte{5, 2, 9, 1, 7, 3, 8, 4, 6} {
		rec := plainRecord(int(last), "p", 10)
		rec.Hash = token.Hash{0: 1, 31: last}
		mustInsert(t, f, rec, 0)
	}
	for want := byte(1); want <= 9; want++ {
		r := f.Find(token.Hash{0: 1, 31: want})
		if n := f.Expire(10, 1); n != 1 || f.nodes.get(r).state != Revoking {
			t.Fatalf("the hash that ends in %d was not expired in its turn", want)
		}
	}
	check(t, f)
}

func TestEqualPropertiesAreStoredOnce(t *testing.T) {
	t.Parallel()
	f := New()
	for n := range 50 {
		rec := plainRecord(n, "p", 0)
		rec.Meta = map[string]string{}
		for i := range 12 {
			k := (i*5 + n) % 12
			rec.Meta[fmt.Sprint("key", k)] = fmt.Sprint(k)
		}
		mustInsert(t, f, rec, 0)
	}
	if got := f.properties.count; got != 1 {
		t.Errorf("equal properties are stored %d times", got)
	}
	for n := range 50 {
		f.Revoke(f.Find(hashOf(n)))
	}
	f.Reclaim(f.Len())
	if got := f.properties.count; got != 0 {
		t.Errorf("%d properties are left of no token", got)
	}
	check(t, f)
}
