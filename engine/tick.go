package engine

import "time"

// UntilTick returns the time until the clock is next a multiple of interval. Background workers
// poll at these times, as the tasks of package cluster do, so that an idle node wakes up rarely.
func UntilTick(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(interval).Add(interval).Sub(now)
}
