// Package history keeps the recent activity of one node for charts.
//
// Contract: a History has a fixed size of about 200 kB and owns no goroutine. It stores counts, not
// rates, so a burst keeps its size at every resolution. A step without a sample is unknown, not zero.
package history

import (
	"sync"
	"time"
)

// Interval is the time between two samples.
const Interval = time.Second

// Range is a period of the past with its resolution.
type Range struct {
	Name  string
	Step  time.Duration
	Steps int
}

// Ranges returns the periods that a History keeps, shortest first.
func Ranges() []Range {
	return []Range{{"5m", Interval, 300}, {"1h", 10 * time.Second, 360}, {"24h", 5 * time.Minute, 288}}
}

// Sample holds the totals of a node at one time.
type Sample struct {
	Traffic
	// Created, Ended and Uses count the tokens and uses of the cluster.
	Created, Ended, Uses uint64
	// Replaying is set while the node applies old entries after its start. Restores counts the
	// restored backups. Both change the totals of the cluster without any activity.
	Replaying bool
	Restores  uint64
}

// step holds the activity of one Range.Step.
type step struct {
	start                                           time.Time
	requests, refused, failed, created, ended, uses uint64
	latencies                                       [buckets]uint32
}

// History is safe for concurrent use. Its zero value is empty.
type History struct {
	mu       sync.Mutex
	previous Sample
	newest   time.Time // the start of the last sampled Interval
	rings    [][]step  // by the index of the Range; nil before the first sample
}

// Add records the activity since the previous sample in the Interval that has just ended.
func (h *History) Add(now time.Time, s Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.previous
	h.previous, h.newest = s, now.Round(Interval).Add(-Interval)
	if h.rings == nil {
		for _, r := range Ranges() {
			h.rings = append(h.rings, make([]step, r.Steps))
		}
		return
	}
	if before.Replaying || before.Restores != s.Restores || s.Created < before.Created {
		before.Created, before.Ended, before.Uses = s.Created, s.Ended, s.Uses
	}
	// An expiry can be undone by a renewal that the node applies late. It must not count twice.
	h.previous.Ended = max(s.Ended, before.Ended)
	for i, r := range Ranges() {
		start := h.newest.Truncate(r.Step)
		current := &h.rings[i][r.index(start)]
		if !current.start.Equal(start) {
			*current = step{start: start}
		}
		current.add(&before, &s)
	}
}

func (r Range) index(start time.Time) int {
	return int(uint64(start.Unix()) / uint64(r.Step/time.Second) % uint64(r.Steps))
}

func (st *step) add(before, after *Sample) {
	increase := func(from, to uint64) uint64 { return to - min(from, to) }
	st.refused += increase(before.refused, after.refused)
	st.failed += increase(before.failed, after.failed)
	st.created += increase(before.Created, after.Created)
	st.ended += increase(before.Ended, after.Ended)
	st.uses += increase(before.Uses, after.Uses)
	st.requests += increase(before.untimed, after.untimed)
	for i := range st.latencies {
		n := increase(before.latencies[i], after.latencies[i])
		st.latencies[i] += uint32(n)
		st.requests += n
	}
}

// Series holds the steps of a Range, oldest first. An unknown value is nil.
type Series struct {
	Start       time.Time `json:"start"`
	StepSeconds int       `json:"step"`
	Requests    []*uint64 `json:"requests"`
	Refused     []*uint64 `json:"refused"`
	Failed      []*uint64 `json:"failed"`
	Created     []*uint64 `json:"created"`
	Ended       []*uint64 `json:"ended"`
	Uses        []*uint64 `json:"uses"`
	// Half and 99 % of the requests of a step took at most these microseconds.
	Median []*uint64 `json:"latency_p50_us"`
	P99    []*uint64 `json:"latency_p99_us"`
}

// Read returns the range with that name. It ends with the newest sample, or at now if there is none.
func (h *History) Read(name string, now time.Time) (s Series, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.rings != nil {
		now = h.newest
	}
	for i, r := range Ranges() {
		if r.Name != name {
			continue
		}
		s = Series{
			Start:       now.Truncate(r.Step).Add(-time.Duration(r.Steps-1) * r.Step).UTC(),
			StepSeconds: int(r.Step / time.Second),
		}
		for n := range r.Steps {
			start, found := s.Start.Add(time.Duration(n)*r.Step), step{}
			if h.rings != nil && h.rings[i][r.index(start)].start.Equal(start) {
				found = h.rings[i][r.index(start)]
			}
			s.append(&found)
		}
		return s, true
	}
	return s, false
}

// append adds a step, which is unknown if it is zero.
func (s *Series) append(st *step) {
	known := func(n uint64) *uint64 {
		if st.start.IsZero() {
			return nil
		}
		return &n
	}
	s.Requests, s.Refused, s.Failed = append(s.Requests, known(st.requests)), append(s.Refused, known(st.refused)),
		append(s.Failed, known(st.failed))
	s.Created, s.Ended, s.Uses = append(s.Created, known(st.created)), append(s.Ended, known(st.ended)), append(s.Uses,
		known(st.uses))
	s.Median, s.P99 = append(s.Median, percentile(&st.latencies, 50)), append(s.P99, percentile(&st.latencies, 99))
}
