package bench

import (
	"maps"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// sample is one measured request. Its times are relative to the start of the load.
type sample struct {
	due, end time.Duration
	err      error
}

// batch buffers one client's samples to reduce contention on the recorder's lock.
type batch struct {
	to      *recorder
	samples [64]sample
	n       int
}

// batchAge limits how long a sample is buffered, so that the status line stays current.
const batchAge = 100 * time.Millisecond

func (b *batch) add(s sample) {
	b.samples[b.n] = s
	b.n++
	if b.n == len(b.samples) || s.end-b.samples[0].end > batchAge {
		b.flush()
	}
}

func (b *batch) flush() {
	b.to.record(b.samples[:b.n])
	b.n = 0
}

// The histograms count microseconds with three significant digits.
const (
	maxLatency = time.Hour
	digits     = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, maxLatency.Microseconds(), digits)
}

// recordLatency records d, clamped to the histogram's range.
func recordLatency(h *hdrhistogram.Histogram, d time.Duration) {
	// RecordValue fails only for values out of range.
	h.RecordValue(min(max(d.Microseconds(), 1), maxLatency.Microseconds()))
}

// recorder aggregates the samples of all clients. It is safe for concurrent use.
type recorder struct {
	from, until time.Duration // the measured phase, as in schedule

	mu           sync.Mutex
	all          *hdrhistogram.Histogram // latencies of successes
	inTime       int64                   // successes that ended within the measured phase
	failures     map[string]int64        // by class
	firstError   string
	last         time.Duration // end of the latest sample
	timeline     timeline
	recent       *hdrhistogram.Histogram // latencies since the last takeRecent
	recentErrors int64                   // failures since the last takeRecent
}

func newRecorder(from, until time.Duration) *recorder {
	return &recorder{
		from: from, until: until, failures: map[string]int64{}, timeline: timeline{width: sliceWidth},
		all: newHistogram(), recent: newHistogram(),
	}
}

func (r *recorder) record(samples []sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range samples {
		s := &samples[i]
		r.last = max(r.last, s.end)
		inTime := r.until == 0 || s.end < r.until
		if inTime {
			r.timeline.add(s.end-r.from, s.err == nil)
		}
		if s.err != nil {
			r.recentErrors++
			r.failures[classOf(s.err)]++
			if r.firstError == "" {
				r.firstError = s.err.Error()
			}
			continue
		}
		if inTime {
			r.inTime++
		}
		recordLatency(r.all, s.end-s.due)
		recordLatency(r.recent, s.end-s.due)
	}
}

// recentStats are the numbers in the status line.
type recentStats struct {
	count, errors int64
	p99           time.Duration
}

// takeRecent returns the statistics since its previous call.
func (r *recorder) takeRecent() recentStats {
	r.mu.Lock()
	defer r.mu.Unlock()
	g := recentStats{
		count: r.recent.TotalCount(), errors: r.recentErrors,
		p99: time.Duration(r.recent.ValueAtQuantile(99)) * time.Microsecond,
	}
	r.recent.Reset()
	r.recentErrors = 0
	return g
}

// end returns the time of the last response.
func (r *recorder) end() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// figures summarizes the samples. end is the end of the measured phase; the rate excludes later
// responses.
func (r *recorder) figures(end time.Duration) (Figures, Latency, Timeline) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := Figures{Count: r.all.TotalCount(), FirstError: r.firstError, Seconds: max(end-r.from, 0).Seconds()}
	if f.Seconds > 0 {
		f.Rate = float64(r.inTime) / f.Seconds
	}
	if len(r.failures) > 0 {
		f.ErrorsByClass = maps.Clone(r.failures)
	}
	for _, n := range r.failures {
		f.Errors += n
	}
	return f, latencyOf(r.all), r.timeline.export()
}

// Bounds of a timeline.
const (
	sliceWidth = 100 * time.Millisecond
	maxSlices  = 300
)

// timeline counts successes and failures per time slice. When a load needs more than maxSlices,
// adjacent slices are merged in pairs.
type timeline struct {
	width   time.Duration
	ok, bad []int64
}

func (t *timeline) add(at time.Duration, ok bool) {
	if at < 0 {
		return
	}
	for at/t.width >= maxSlices {
		t.widen()
	}
	i := int(at / t.width)
	for len(t.ok) <= i {
		t.ok, t.bad = append(t.ok, 0), append(t.bad, 0)
	}
	if ok {
		t.ok[i]++
	} else {
		t.bad[i]++
	}
}

func (t *timeline) widen() {
	t.ok, t.bad = sumPairs(t.ok), sumPairs(t.bad)
	t.width *= 2
}

func sumPairs(n []int64) []int64 {
	var out []int64
	for i, v := range n {
		if i%2 == 0 {
			out = append(out, v)
		} else {
			out[i/2] += v
		}
	}
	return out
}

func (t *timeline) export() Timeline {
	return Timeline{
		SliceSeconds: t.width.Seconds(), Counts: append([]int64{}, t.ok...), Errors: append([]int64{}, t.bad...),
	}
}
