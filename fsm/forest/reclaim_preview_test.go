package forest

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

// TestPreviewReclaim checks that each death is attributed to its own request, if any, for every
// step size.
func TestPreviewReclaim(t *testing.T) {
	t.Parallel()
	for limit := 1; limit < 12; limit++ {
		g := newTestForest(t,
			tokenRecord{name: "a"}, tokenRecord{name: "b", parent: "a"}, tokenRecord{name: "c", parent: "b"}, tokenRecord{name: "d", parent: "b"},
			tokenRecord{name: "e", parent: "a"}, tokenRecord{name: "f", parent: "e"}, tokenRecord{name: "g", parent: "f", deadline: 5},
			tokenRecord{name: "p", path: "auth/ci/login"}, tokenRecord{name: "q", parent: "p"}, tokenRecord{name: "x"}, tokenRecord{name: "y", parent: "x"}, tokenRecord{name: "z", parent: "y"},
		)
		g.Expire(5, 9)
		g.AttributeTo("1")
		g.Revoke(g.ref("e"))
		g.AttributeTo("2")
		g.Revoke(g.ref("a"))
		g.AttributeTo("3")
		g.RevokeBelow("auth/ci")
		g.AttributeTo("4")
		g.RevokeOrphan(g.ref("x"))
		g.AttributeTo("")
		var got []string
		for {
			dead, steps := g.PreviewReclaim(limit)
			if steps == 0 {
				break
			}
			for _, d := range dead {
				got = append(got, g.nameOf(d.Ref)+d.Request)
			}
			g.Reclaim(steps)
			check(t, g.Forest)
		}
		slices.Sort(got)
		if want := "a2 b2 c2 d2 e1 f1 g p3 q3 x4"; strings.Join(got, " ") != want {
			t.Errorf("%d steps at once: %v, want %s", limit, got, want)
		}
	}
}

// TestReleaseHash checks that the hash of a dead token can be reused, and that the dead token is
// still reclaimed.
func TestReleaseHash(t *testing.T) {
	t.Parallel()
	g := newTestForest(t, tokenRecord{name: "a", deadline: 5}, tokenRecord{name: "b", parent: "a", deadline: 7}, tokenRecord{name: "c", parent: "b"})
	var removed []token.Hash
	g.OnRemove(func(h token.Hash) { removed = append(removed, h) })
	g.Revoke(g.ref("a"))
	old := g.ref("b") // dead, but active and in the deadline heap
	g.ReleaseHash(old)
	if len(removed) != 1 || removed[0] != hashOf('b') || g.ref("b") != 0 {
		t.Errorf("OnRemove received %v, and b is still %d", removed, g.ref("b"))
	}
	check(t, g.Forest)
	sameRows(t, "restored", rows(t, restored(t, g.Freeze()).Freeze()), rows(t, g.Freeze()))
	rec := plainRecord('b', "auth/token/create", 0)
	rec.Accessor = "another"
	if _, err := g.Insert(rec, 0); err != nil {
		t.Fatal(err)
	}
	g.Reclaim(g.Len())
	if g.Len() != 1 || !g.Alive(g.ref("b"), 6) {
		t.Errorf("%d tokens are left, b alive: %v", g.Len(), g.Alive(g.ref("b"), 6))
	}
	check(t, g.Forest)
}

// TestBuilderRefusesRequests checks that invalid and duplicate request rows are refused.
func TestBuilderRefusesRequests(t *testing.T) {
	t.Parallel()
	g := newTestForest(t, tokenRecord{name: "a"})
	g.Revoke(g.ref("a"))
	b := NewBuilder()
	if err := b.Header(g.Freeze().Header()); err != nil {
		t.Fatal(err)
	}
	if err := g.Freeze().Tokens(func(r TokenRow) error { return b.Add(r) }); err != nil {
		t.Fatal(err)
	}
	for _, row := range []RequestRow{{2, "r"}, {0, "r"}, {1, ""}} {
		if b.Request(row) == nil {
			t.Errorf("%+v is taken", row)
		}
	}
	if err := b.Request(RequestRow{1, "r"}); err != nil {
		t.Error(err)
	}
	if b.Request(RequestRow{1, "r"}) == nil {
		t.Error("a second name is taken")
	}
}
