package httpapi_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/internal/paging"
)

func TestLimitsKeepTheirReleasedMeaning(t *testing.T) {
	const refused, all = -1, paging.Unbounded
	sent := []int64{-1, 0, 1, 1000, 1001, 100_001}
	for name, c := range map[string]struct {
		limit  paging.Limit
		absent int
		want   []int
	}{
		"standard": {paging.Standard, 100, []int{refused, 0, 1, 1000, refused, refused}},
		"vault":    {paging.Vault, all, []int{all, all, 1, 1000, 1001, 100_001}},
		"affected": {paging.Affected("tokens"), 1000, []int{refused, 1000, 1, 1000, 1001, refused}},
		"clamped":  {paging.Limit{Default: 7, Min: 1, Max: 1000}, 7, []int{7, 7, 1, 1000, 1000, 1000}},
	} {
		if got, err := c.limit.Read(nil); got != c.absent || err != nil {
			t.Errorf("%s without a limit: got %d, %v, want %d", name, got, err, c.absent)
		}
		for i, n := range sent {
			got, err := c.limit.Read(engine.Values{"limit": n})
			if err != nil {
				got = refused
			}
			if got != c.want[i] {
				t.Errorf("%s with limit=%d: got %d, %v, want %d", name, n, got, err, c.want[i])
			}
		}
	}
}

func TestPagesHoldEachRowOnceAndInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for count := range 20 {
		for _, limit := range []int{1, 2, 3, 7, paging.Unbounded} {
			keys := random.Perm(count)
			var got []int
			for after, more := (*int)(nil), true; more; more = after != nil {
				c := paging.Collector[int, int]{Limit: limit, After: after, Compare: cmp.Compare[int]}
				for _, key := range keys {
					c.Add(key, key)
				}
				var page []int
				page, after = c.Values()
				if left := count - len(got); len(page) != min(limit, left) || (after != nil) != (left > limit) {
					t.Fatalf("%d rows left, limit %d: got page %v and cursor %v", left, limit, page, after)
				}
				got = append(got, page...)
			}
			if want := slices.Sorted(slices.Values(keys)); !slices.Equal(got, want) {
				t.Errorf("limit %d: got %v, want %v", limit, got, want)
			}
		}
	}
}
