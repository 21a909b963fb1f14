package ordered

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// check verifies order, balance and sums.
func (n *node) check(t *testing.T) {
	t.Helper()
	if n == nil {
		return
	}
	l, r := n.left.size(), n.right.size()
	if l+r > 1 && (l > delta*r || r > delta*l) {
		t.Fatalf("%q has %d entries on one side and %d on the other", n.key, l, r)
	}
	if n.left != nil && n.left.key >= n.key || n.right != nil && n.right.key <= n.key {
		t.Fatalf("%q is out of order", n.key)
	}
	if n.count != l+1+r || n.sum != n.left.total()+n.weight+n.right.total() {
		t.Fatalf("%q counts %d entries of weight %d", n.key, n.count, n.sum)
	}
	n.left.check(t)
	n.right.check(t)
}

// TestMap compares a Map with a Go map, and checks that an old copy does not change.
func TestMap(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	var m, old Map[int]
	want := map[string]int{}
	var frozen map[string]int
	key := func() string {
		return []string{"a", "a/", "a/b", "\xff", "\xff\xff", "z"}[r.IntN(6)] + fmt.Sprint(r.IntN(300))
	}
	for step := range 20_000 {
		switch k := key(); r.IntN(8) {
		case 0, 1:
			m = m.Delete(k)
			delete(want, k)
		case 2:
			if r.IntN(20) > 0 {
				continue
			}
			prefix := k[:r.IntN(len(k)+1)]
			rest, cut := m.Cut(prefix)
			if rest.Len()+cut.Len() != m.Len() || rest.Weight()+cut.Weight() != m.Weight() {
				t.Fatalf("step %d: %d entries are cut into %d and %d", step, m.Len(), rest.Len(), cut.Len())
			}
			m = rest
			maps.DeleteFunc(want, func(k string, _ int) bool { return strings.HasPrefix(k, prefix) })
			divisor := 1 + r.IntN(12)
			m = m.DeleteFunc(func(v int) bool { return v%divisor == 1 })
			maps.DeleteFunc(want, func(_ string, v int) bool { return v%divisor == 1 })
			compare(t, m, want)
		default:
			m = m.Put(k, step, step)
			want[k] = step
		}
		if step == 10_000 {
			old, frozen = m, maps.Clone(want)
		}
		if step%50 == 0 {
			compare(t, m, want)
		}
	}
	compare(t, old, frozen)
}

func compare(t *testing.T, m Map[int], want map[string]int) {
	t.Helper()
	m.root.check(t)
	sum := 0
	for _, v := range want {
		sum += v
	}
	if m.Len() != len(want) || m.Weight() != sum {
		t.Fatalf("%d entries of weight %d, want %d of %d", m.Len(), m.Weight(), len(want), sum)
	}
	var got []string
	m.From("a/b1", func(k string, v int) bool {
		got = append(got, k)
		if other, ok := m.Get(k); !ok || v != want[k] || other != v {
			t.Fatalf("%q is %d and %d, want %d", k, v, other, want[k])
		}
		return true
	})
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(k string) bool { return k < "a/b1" })
	if !slices.Equal(got, keys) {
		t.Fatalf("got %q\nwant %q", got, keys)
	}
}
