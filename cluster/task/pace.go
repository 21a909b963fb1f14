package task

import "time"

const (
	// Nearby is the round trip below which a node does not count as distant. Between nearby nodes, a request
	// waits for the previous one, because larger batches save more than the wait costs.
	Nearby = 10 * time.Millisecond
	// overlapping is the number of requests that start during one round trip to a distant node. On average,
	// a caller waits for half of the time between two.
	overlapping = 32
	// minSpacing bounds the rate of requests at short distances.
	minSpacing = 2 * time.Millisecond
	// MaxOverlapping limits the requests that pile up while a distant node is silent.
	MaxOverlapping = 2 * overlapping
)

// Spacing returns the time between two overlapping requests that each take a round trip.
func Spacing(roundTrip time.Duration) time.Duration { return max(roundTrip/overlapping, minSpacing) }

// Pace spreads overlapping requests evenly over the time that one of them takes. It is not safe for
// concurrent use.
type Pace struct {
	started time.Time     // of the last request
	took    time.Duration // of the last finished one
}

// Start records the start of a request, and returns the argument for Finish.
func (p *Pace) Start() time.Time {
	p.started = time.Now()
	return p.started
}

// Finish records the end of a request.
func (p *Pace) Finish(started time.Time) { p.took = time.Since(started) }

// UntilNext returns the time until another request may start beside the running ones. It returns false if
// requests are too short to overlap.
func (p *Pace) UntilNext() (wait time.Duration, ok bool) {
	if p.took < Nearby {
		return 0, false
	}
	return Spacing(p.took) - time.Since(p.started), true
}
