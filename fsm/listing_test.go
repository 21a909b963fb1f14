package fsm

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// TestFrozenListsAreStable checks that a Frozen lists the same accessors while the machine changes.
func TestFrozenListsAreStable(t *testing.T) {
	b := newFixture(t)
	h := b.createToken(b.root, nil)
	var want []token.Accessor
	for range 100 {
		b.createToken(h, nil)
	}
	for ref := range b.m.Tokens.Forest.Walk {
		want = append(want, b.m.Tokens.Forest.Record(ref).Accessor)
	}
	slices.Sort(want)
	f := b.m.Freeze()
	listed := make(chan []token.Accessor, 20)
	go func() {
		for range cap(listed) {
			listed <- f.Accessors(b.at)
		}
		close(listed)
	}()
	b.mustApply(&core.RevokeToken{Caller: b.as(b.root), Target: core.Target{Token: h}})
	for range 100 {
		b.createToken(b.root, nil)
	}
	for got := range listed {
		if !slices.Equal(got, want) {
			t.Fatalf("%d accessors, want the %d of the frozen copy", len(got), len(want))
		}
	}
	after := b.m.Freeze()
	if got := after.Accessors(b.at); len(got) != 101 || after.TokenCount(b.at) != 101 {
		t.Errorf("%d accessors of %d tokens afterwards, want the root token and 100", len(got), after.TokenCount(b.at))
	}
}
