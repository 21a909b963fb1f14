package forest

import (
	"strings"
	"testing"
	"time"
)

func TestTokensWithDifferentTTLs(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name        string
		displayName string
		renewals    []time.Duration // of the token with a TTL of one hour
		wantSets    int
	}{
		{"share their properties", "a", nil, 1},
		{"keep their TTLs and share through a renewal", "a", []time.Duration{time.Minute}, 1},
		{"share after two renewals", "a", []time.Duration{time.Minute, time.Hour}, 1},
		{"count large properties separately", strings.Repeat("a", LargeProperties), nil, 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f, ttls := New(), []time.Duration{time.Hour, 2 * time.Hour}
			for n, ttl := range ttls {
				rec := plainRecord(n, "p", 0)
				rec.DisplayName, rec.TTL, rec.LeaseTTL = tc.displayName, ttl, ttl
				mustInsert(t, f, rec, 0)
			}
			for _, ttl := range tc.renewals {
				f.Renew(f.Find(hashOf(0)), 0, 1, ttl)
			}
			if got := f.properties.count; got != tc.wantSets {
				t.Errorf("got %d sets of properties, want %d", got, tc.wantSets)
			}
			for n, want := range ttls {
				r := f.Find(hashOf(n))
				copied := f.Token(r).Copy()
				if a, b, c := f.Record(r).TTL, f.Freeze().Record(r).TTL, copied.Record().TTL; a != want || b != want || c != want {
					t.Errorf("got the TTL %v, frozen %v, copied %v, want %v", a, b, c, want)
				}
			}
			check(t, f)
		})
	}
}
