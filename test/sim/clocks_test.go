package sim

import (
	"flag"
	"testing"
)

var clockRuns = flag.Int("sim.clocks", 200, "seeds of TestClocks")

// TestClocks steps the clocks of one to five voters by minutes to decades, while they run and while they are off.
func TestClocks(t *testing.T) {
	t.Parallel()
	first, last := uint64(1), uint64(*clockRuns)
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		if err := RunClocks(s, 200); err != nil {
			t.Fatalf("%v\nrepeat: go test ./test/sim -run TestClocks -args -sim.seed=%d", err, s)
		}
	}
}
