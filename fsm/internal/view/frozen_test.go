package view_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

// TestFrozenListsAreStable checks that a Frozen lists the same accessors while the machine changes.
func TestFrozenListsAreStable(t *testing.T) {
	b := fsmtest.NewFixture(t)
	h := b.CreateToken(b.Root, nil)
	var want []token.Accessor
	for range 100 {
		b.CreateToken(h, nil)
	}
	for ref := range b.M.Tokens.Forest.Walk {
		want = append(want, b.M.Tokens.Forest.Record(ref).Accessor)
	}
	slices.Sort(want)
	f := b.M.Freeze()
	listed := make(chan []token.Accessor, 20)
	go func() {
		for range cap(listed) {
			listed <- f.Accessors(b.At)
		}
		close(listed)
	}()
	b.MustApply(&core.RevokeToken{Caller: b.As(b.Root), Target: core.Target{Token: h}})
	for range 100 {
		b.CreateToken(b.Root, nil)
	}
	for got := range listed {
		if !slices.Equal(got, want) {
			t.Fatalf("%d accessors, want the %d of the frozen copy", len(got), len(want))
		}
	}
	after := b.M.Freeze()
	if got := after.Accessors(b.At); len(got) != 101 || after.TokenCount(b.At) != 101 {
		t.Errorf("%d accessors of %d tokens afterwards, want the root token and 100", len(got), after.TokenCount(b.At))
	}
}
