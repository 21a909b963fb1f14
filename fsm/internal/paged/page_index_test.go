package paged

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/ordered"
)

func TestPageIndexEqualsASortedMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	key := func() string { return fmt.Sprintf("%03d", random.IntN(600)) }
	var got pageIndex
	var want ordered.Tree[string]
	for step := range 2000 {
		before, pagesBefore := got, ordered.Values(want)
		switch a, b := key(), key(); {
		case step%400 == 399:
			got, want = got.delete(min(a, b), max(a, b)), ordered.DeleteRange(want, min(a, b), max(a, b)+"\x00")
		case step%4 == 0:
			got, want = got.delete(a, a), ordered.Delete(want, a)
		default:
			bounds, pages := []string{a}, []string{fmt.Sprint(step)}
			if _, _, next := ordered.Floor(want, a); step%100 == 1 && !strings.HasPrefix(next, a) {
				for i := range 2 * maxRun {
					bounds, pages = append(bounds, fmt.Sprintf("%s/%02d", a, i)), append(pages, fmt.Sprint(step, i))
				}
			}
			got = got.put(bounds, pages)
			for i := range bounds {
				want = ordered.Put(want, bounds[i], pages[i], 0)
			}
		}
		probe := key()
		if g, w := fmt.Sprintln(got.floor(probe)), fmt.Sprintln(ordered.Floor(want, probe)); g != w {
			t.Fatalf("step %d: floor(%s) = %s, want %s", step, probe, g, w)
		}
		if g, w := pagesFrom(got.from, probe), pagesFrom(ordered.Map[string](want).From, probe); !slices.Equal(g, w) {
			t.Fatalf("step %d: from(%s) = %v, want %v", step, probe, g, w)
		}
		if !slices.Equal(pagesFrom(before.from, ""), pagesBefore) {
			t.Fatalf("step %d has changed the index before it", step)
		}
	}
}

func pagesFrom(from func(string, func(bound, page string) bool), bound string) (pages []string) {
	from(bound, func(_, page string) bool {
		pages = append(pages, page)
		return true
	})
	return pages
}
