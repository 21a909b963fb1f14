package paged

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestPagesAgreeWithAMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var p Map
	counted := 0
	counter := func(r Row, factor int) { counted += factor * len(r.Payload) }
	model := map[string]Row{}
	for round := range 400 {
		before, rowsBefore := p, len(model)
		changed := map[string]Change{}
		for range 1 + r.IntN(30) {
			key := fmt.Sprintf("%03d", r.IntN(400))
			size := []int{0, 5, 300, MaxInline, MaxInline + 1, 3 * maxPage}[r.IntN(6)]
			changed[key] = Change{Row{key, fmt.Sprint(round), strings.Repeat("p", size)}, r.IntN(400) < round}
		}
		var changes []Change
		for _, key := range slices.Sorted(maps.Keys(changed)) {
			c := changed[key]
			if changes, model[key] = append(changes, c), c.Row; c.Remove {
				delete(model, key)
			}
		}
		p.Update(changes, counter)
		if n := r.IntN(4000); n < 400 {
			from, to := fmt.Sprintf("%03d", n), fmt.Sprintf("%03d", n+r.IntN(100))
			p.RemoveRange(from, to, counter)
			maps.DeleteFunc(model, func(key string, _ Row) bool { return from <= key && key < to })
		}
		from := fmt.Sprintf("%03d", r.IntN(400))
		var want []Row
		bytes := 0
		for _, key := range slices.Sorted(maps.Keys(model)) {
			if got, _ := p.Get(key); got != model[key] {
				t.Fatalf("round %d: row %s is %.40q, want %.40q", round, key, got, model[key])
			}
			if bytes += len(model[key].Payload); key >= from {
				want = append(want, model[key])
			}
		}
		if p.Len() != len(model) || counted != bytes {
			t.Fatalf("round %d: counted %d rows and %d bytes, want %d and %d", round, p.Len(), counted, len(model), bytes)
		}
		if got := slices.Collect(func(yield func(Row) bool) { p.From(from, yield) }); !slices.Equal(got, want) {
			t.Fatalf("round %d: %d rows from %s, want %d", round, len(got), from, len(want))
		}
		if n := len(slices.Collect(func(yield func(Row) bool) { before.From("", yield) })); n != rowsBefore {
			t.Fatalf("round %d: the earlier pages have %d rows now, want %d", round, n, rowsBefore)
		}
	}
}
