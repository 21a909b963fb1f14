package holder_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

func TestRewindAppliesTheFilterOfAHolderToItsOwnTokens(t *testing.T) {
	type tokens struct{ holder, child, grandchild, sibling, foreign token.Hash }
	for name, tc := range map[string]struct {
		selection func(child token.Accessor) holder.OwnSelection
		ended     func(tokens) []token.Hash
	}{
		"metadata": {
			func(token.Accessor) holder.OwnSelection { return holder.OwnSelection{Filter: `meta.team == "a"`} },
			func(ts tokens) []token.Hash { return []token.Hash{ts.child, ts.grandchild, ts.sibling} },
		},
		"one tree": {
			func(a token.Accessor) holder.OwnSelection {
				return holder.OwnSelection{Filter: `meta.team == "a"`, Below: a}
			},
			func(ts tokens) []token.Hash { return []token.Hash{ts.child, ts.grandchild} },
		},
		"an ancestor": {
			func(a token.Accessor) holder.OwnSelection {
				return holder.OwnSelection{Filter: fmt.Sprintf("ancestor == %q", a)}
			},
			func(ts tokens) []token.Hash { return []token.Hash{ts.grandchild} },
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, team := fsmtest.NewCurrentFixture(t), fsmtest.WithMeta("team", "a")
			ts := tokens{holder: b.CreateToken(b.Root, nil), foreign: b.CreateToken(b.Root, team)}
			ts.child, ts.sibling = b.CreateToken(ts.holder, team), b.CreateToken(ts.holder, team)
			ts.grandchild = b.CreateToken(ts.child, team)
			selection := tc.selection(fsmtest.MustLookup(b, ts.child).Accessor)
			rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
			b.MustApply(b.ForRequest("mistake", b.RevokeByFilter(`meta.team == "a"`)))
			b.MustApply(&holder.RevokeOwn{Caller: b.As(ts.holder), Selection: &selection})
			b.Rewind(rw)
			for _, h := range []token.Hash{ts.holder, ts.child, ts.grandchild, ts.sibling, ts.foreign} {
				b.WantAlive(!slices.Contains(tc.ended(ts), h), h)
			}
		})
	}
}

func TestRewindAppliesTheFilterOfAHolderWithMoreTokensThanAWalkReads(t *testing.T) {
	b, team := fsmtest.NewCurrentFixture(t), fsmtest.WithMeta("team", "a")
	caller, foreign := b.CreateToken(b.Root, nil), b.CreateToken(b.Root, team)
	own := b.CreateToken(caller, team)
	for i := range core.MaxOwnTokens {
		rec := token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service,
			Path: "auth/token/create", Created: b.At, Parent: caller}
		if _, err := b.M.Tokens.Forest.Insert(&rec, b.M.Tokens.Forest.Find(caller)); err != nil {
			t.Fatal(err)
		}
	}
	rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
	b.MustApply(b.ForRequest("mistake", b.RevokeByFilter(`meta.team == "a"`)))
	b.MustApply(&holder.RevokeOwn{Caller: b.As(caller), Selection: &holder.OwnSelection{Filter: `meta.team == "a"`}})
	b.Rewind(rw)
	b.WantAlive(false, own)
	b.WantAlive(true, caller, foreign)
}

// Evaluating the filter for all tokens would let any holder stall the restore.
func TestRewindReadsNoForeignTokenForTheFilterOfAHolder(t *testing.T) {
	allocated := func(foreign int) uint64 {
		b := fsmtest.NewCurrentFixture(t)
		caller := b.CreateToken(b.Root, nil)
		for i := range foreign {
			rec := token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint("n", i)), Type: token.Service,
				Path: "auth/ci/login", Created: b.At}
			if _, err := b.M.Tokens.Forest.Insert(&rec, 0); err != nil {
				t.Fatal(err)
			}
		}
		rw := b.MarkMoment(restore.RewindConfig{Before: "mistake"})
		b.MustApply(b.ForRequest("mistake", &core.RevokePrefix{Caller: b.As(b.Root), Prefix: "auth/ci"}))
		c := &holder.RevokeOwn{Caller: b.As(caller), Selection: &holder.OwnSelection{Filter: `path == "auth/ci/login"`}}
		return uint64(testing.AllocsPerRun(5, func() { c.GoingBack(b.M).Keep(rw) }))
	}
	if few, many := allocated(10), allocated(1000); many > few {
		t.Errorf("got %d allocations beside 1,000 foreign tokens, want the %d of 10", many, few)
	}
}
