package history

import (
	"net/http"
	"sync/atomic"
	"time"
)

// bounds holds the upper ends of the buckets of latencies, in microseconds. The last bucket also has
// all slower requests.
var bounds = [...]uint64{
	50, 70, 100, 150, 200, 300, 500, 700,
	1e3, 1.5e3, 2e3, 3e3, 5e3, 7e3, 10e3, 15e3, 20e3, 30e3, 50e3, 70e3, 100e3, 150e3, 200e3, 300e3, 500e3, 700e3,
	1e6, 1.5e6, 2e6, 3e6, 5e6, 7e6, 10e6, 15e6, 30e6, 60e6,
}

const buckets = len(bounds)

// Meter counts answered requests. A successful one costs one atomic addition.
type Meter struct {
	refused, failed, untimed atomic.Uint64
	latencies                [buckets]atomic.Uint64
}

// Observe counts a request with its latency.
func (m *Meter) Observe(status int, took time.Duration) {
	i := 0
	for micros := uint64(took.Microseconds()); i < buckets-1 && micros > bounds[i]; {
		i++
	}
	m.latencies[i].Add(1)
	m.countError(status)
}

// ObserveUntimed counts a request whose duration the client has chosen, such as a stream.
func (m *Meter) ObserveUntimed(status int) {
	m.untimed.Add(1)
	m.countError(status)
}

func (m *Meter) countError(status int) {
	if status >= http.StatusInternalServerError {
		m.failed.Add(1)
	} else if status >= http.StatusBadRequest {
		m.refused.Add(1)
	}
}

// Traffic holds the totals of a Meter.
type Traffic struct {
	refused, failed, untimed uint64
	latencies                [buckets]uint64
}

// Traffic returns the present totals.
func (m *Meter) Traffic() Traffic {
	t := Traffic{refused: m.refused.Load(), failed: m.failed.Load(), untimed: m.untimed.Load()}
	for i := range t.latencies {
		t.latencies[i] = m.latencies[i].Load()
	}
	return t
}

// percentile returns the upper end of the bucket that holds the percentile, nil without requests.
func percentile(latencies *[buckets]uint32, percent uint64) *uint64 {
	var total, seen uint64
	for _, n := range latencies {
		total += uint64(n)
	}
	for i, n := range latencies {
		if seen += uint64(n); n > 0 && 100*seen >= percent*total {
			return new(bounds[i])
		}
	}
	return nil
}
