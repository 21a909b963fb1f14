package cluster

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// TestOneOfTwoClustersYields: b is founded gap after a, its clock is ahead by skew, and each side gets the
// other's answer after delay.
func TestOneOfTwoClustersYields(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	start := time.Now()
	for _, gap := range []time.Duration{0, 1, -1, ms, -ms, 499 * ms, 500 * ms, -500 * ms, time.Second, -time.Hour} {
		for _, skew := range []time.Duration{0, 3 * ms, -3 * ms, 499 * ms, 500 * ms, -500 * ms, time.Hour, -time.Hour} {
			for _, delay := range []time.Duration{0, ms, 400 * ms, 3 * time.Second} {
				a := founding{"a", token.InstantOf(start), start}
				b := founding{"b", token.InstantOf(start.Add(gap + skew)), start.Add(gap)}
				seen := func(f founding) founding { return founding{f.cluster, f.date, f.local.Add(delay)} }
				aYields, bYields := seen(b).before(a), seen(a).before(b)
				exact := (skew%time.Second).Abs()+delay < 500*ms
				if aYields && bYields || exact && !aYields && !bYields || gap.Abs() > time.Minute && !aYields {
					t.Errorf("gap %s, skew %s, delay %s: a yields: %v, b yields: %v", gap, skew, delay, aYields, bYields)
				}
			}
		}
	}
}
