package expiry

import (
	"testing"
	"time"
)

func TestReclaimingRestsOnlyForItsWork(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct{ took, distance, want time.Duration }{
		{5 * ms, 0, 20 * ms}, {205 * ms, 200 * ms, 0}, {100 * ms, 70 * ms, 50 * ms}, {70 * ms, 200 * ms, 0},
		{time.Minute, 200 * ms, expiryPause},
	} {
		if got := reclaimPause(c.took, c.distance); got != c.want {
			t.Errorf("after %v at a distance of %v: got a pause of %v, want %v", c.took, c.distance, got, c.want)
		}
	}
}
