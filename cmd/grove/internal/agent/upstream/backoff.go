package upstream

import (
	"math/rand/v2"
	"time"
)

// Backoff returns the pause before a retry, of which the first has the number 0. Pauses double, and
// are up to a quarter shorter, so that many agents do not return at once.
func Backoff(retry int, first, longest time.Duration) time.Duration {
	pause := first
	for ; retry > 0 && pause < longest; retry-- {
		pause *= 2
	}
	pause = min(pause, longest)
	return pause - rand.N(pause/4+1)
}
