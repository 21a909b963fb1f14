package ordered

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestDiffFindsTheChangesWithoutReadingTheRest(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var tree Tree[int]
	for _, writes := range []int{0, 1, 3, 20, 20_000, 0, 1, 1, 2, 7, 50, 1} {
		before, changed := tree, map[string]bool{}
		for range writes {
			key := fmt.Sprint(random.IntN(30_000))
			if _, found := Get(tree, key); found && random.IntN(2) == 0 {
				tree = Delete(tree, key)
			} else {
				tree = Put(tree, key, 1, 0)
			}
			changed[key] = At(tree, key) != At(before, key)
		}
		var got, want []string
		for key, differs := range changed { // order: sorted below
			if differs {
				want = append(want, key)
			}
		}
		slices.Sort(want)
		steps := diff(before.root, tree.root, func(n *node) { got = append(got, n.key) })
		if !slices.Equal(got, want) || steps > 200*writes+1 {
			t.Errorf("after %d writes to %d entries: got %d keys in %d steps, want %d in at most 200 steps a write",
				writes, Len(before), len(got), steps, len(want))
		}
	}
}
