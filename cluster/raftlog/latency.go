package raftlog

import (
	"slices"
	"sync"
	"time"
)

// Latency describes the speed of a node's disk. It comes from the writes that Raft makes anyway, so
// an idle node keeps its last values. The JSON names are part of the wire format.
type Latency struct {
	// Typical is the median duration of the last appends, each of which is one sync. It is 0 before
	// the first append.
	Typical time.Duration `json:"typical"`
	// Last is the duration of the last append, and Age the time since its end.
	Last time.Duration `json:"last"`
	Age  time.Duration `json:"age"`
	// Pending is for how long the disk has been busy with an unfinished write, or 0. It keeps growing
	// after the write has missed its deadline.
	Pending time.Duration `json:"pending"`
	// Probing is the age of an unfinished ProbeSync, or 0. It shows the stall of a disk that has nothing to write.
	Probing time.Duration `json:"probing,omitempty"`
}

// Latency returns the speed of the disk. It never waits for the disk.
func (s *Store) Latency(now time.Time) Latency {
	l := s.appends.latency(now)
	l.Pending = max(s.writer.busy.elapsed(now), s.voting.elapsed(now), s.watched.elapsed(now))
	l.Probing = s.prober.elapsed(now)
	return l
}

// WriteTime returns for how long the log has been busy with writes since it was opened.
func (s *Store) WriteTime(now time.Time) time.Duration { return s.writer.busy.total(now) }

// WatchWrite runs a small write to another file on the same disk, and counts it in Latency.Pending.
// It is meant for the writes of a snapshot: Raft appends nothing while it stores one, so a slow
// disk would otherwise go unnoticed.
func (s *Store) WatchWrite(write func() error) error {
	s.watched.start()
	defer s.watched.stop()
	return write()
}

// latencySamples is the number of appends from which Latency.Typical is computed.
const latencySamples = 5

// appendTimes holds the durations of the last appends.
type appendTimes struct {
	mu      sync.Mutex
	samples [latencySamples]time.Duration // a ring buffer
	count   int
	lastEnd time.Time
}

// record adds an append that began at start and ends now.
func (a *appendTimes) record(start time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastEnd = time.Now()
	a.samples[a.count%latencySamples] = a.lastEnd.Sub(start)
	a.count++
}

func (a *appendTimes) latency(now time.Time) Latency {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.count == 0 {
		return Latency{}
	}
	sorted := slices.Sorted(slices.Values(a.samples[:min(a.count, latencySamples)]))
	return Latency{
		Typical: sorted[(len(sorted)-1)/2], Last: a.samples[(a.count-1)%latencySamples], Age: now.Sub(a.lastEnd),
	}
}

// stopwatch measures an operation in progress.
type stopwatch struct {
	mu    sync.Mutex
	since time.Time     // zero while it is stopped
	past  time.Duration // of the finished operations
}

// start has no effect on a running stopwatch.
func (w *stopwatch) start() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		w.since = time.Now()
	}
}

func (w *stopwatch) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.since.IsZero() {
		w.past += time.Since(w.since)
	}
	w.since = time.Time{}
}

// total is elapsed together with the time of the finished operations.
func (w *stopwatch) total(now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		return w.past
	}
	return w.past + now.Sub(w.since)
}

func (w *stopwatch) elapsed(now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.IsZero() {
		return 0
	}
	return now.Sub(w.since)
}
