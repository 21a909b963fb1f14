// Package slowlog keeps the slow requests of one node, and limits their lines in its log.
//
// Contract: a Log has a bounded size and owns no goroutine. The cause of a request is its longest phase. Each
// cause has its own places and its own lines, so a flood of one cause hides no other.
package slowlog

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

const (
	// latestKept is the number of the latest requests that are kept for each cause.
	latestKept = 50
	// The slowest request of each cause in each step is kept for Retention. These are the steps of the longest
	// chart, so each of its spikes leads to a request.
	step = 5 * time.Minute
	// Retention is the age of the oldest request that is listed.
	Retention = 24 * time.Hour
	// linesPerMinute bounds the lines of each cause in the node's log.
	linesPerMinute = 10
)

// Log is safe for concurrent use. Its zero value is empty.
type Log struct {
	// Threshold is the time from which the owner of the Log adds a request.
	Threshold time.Duration
	// Running returns the slow requests that have no answer yet. It may be nil.
	Running func() []phase.Report

	mu     sync.Mutex
	causes map[string]*cause
}

// cause holds the requests that have the same longest phase.
type cause struct {
	count   uint64
	latest  []*phase.Report                 // the oldest is first
	slowest [Retention / step]*phase.Report // a ring, by time

	minute   time.Time // in which lines were counted
	lines    int
	unlogged int // requests since the last line
}

// Add keeps a request, which must have a phase and must not change afterwards. It reports whether the request
// gets a line in the log, and how many of its cause have had none since the last line.
func (l *Log) Add(r *phase.Report) (logged bool, skipped int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := r.Phases[0].Phase
	c := l.causes[name]
	if c == nil {
		if l.causes == nil {
			l.causes = map[string]*cause{}
		}
		c = new(cause)
		l.causes[name] = c
	}
	c.keep(r)
	return c.takeLine(r.Time)
}

func (c *cause) keep(r *phase.Report) {
	if c.latest = append(c.latest, r); len(c.latest) > latestKept {
		c.dropOne()
	}
	c.count++
	start := r.Time.Truncate(step)
	place := &c.slowest[uint64(start.Unix())/uint64(step/time.Second)%uint64(len(c.slowest))]
	if old := *place; old == nil || !old.Time.Truncate(step).Equal(start) || old.Millis < r.Millis {
		*place = r
	}
}

// partyOf returns the name under which a request competes for places: its team, which can have any number of mounts, or
// else the subject of its cause.
func partyOf(r *phase.Report) string {
	if team, _, inNamespace := strings.Cut(r.Namespace, "/"); inNamespace {
		return team + "/"
	} else if len(r.Phases) > 0 {
		return r.Phases[0].Subject
	}
	return ""
}

// dropOne drops the oldest request of the party that has the most, so that a slow directory hides no slow database.
func (c *cause) dropOne() {
	counts, most := map[string]int{}, 0
	for _, r := range c.latest {
		counts[partyOf(r)]++
		most = max(most, counts[partyOf(r)])
	}
	i := slices.IndexFunc(c.latest, func(r *phase.Report) bool { return counts[partyOf(r)] == most })
	c.latest = slices.Delete(c.latest, i, i+1)
}

func (c *cause) takeLine(now time.Time) (ok bool, skipped int) {
	if now.Sub(c.minute).Abs() >= time.Minute { // also after a step of the clock
		c.minute, c.lines = now, 0
	}
	if c.lines == linesPerMinute {
		c.unlogged++
		return false, 0
	}
	c.lines++
	skipped, c.unlogged = c.unlogged, 0
	return true, skipped
}

// Count returns the number of requests with a cause since the start of the node, kept or not.
func (l *Log) Count(kind phase.Kind) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.causes[kind.String()]; c != nil {
		return c.count
	}
	return 0
}

// Select returns the kept and the running requests that q asks for.
func (l *Log) Select(q Query) Selection {
	var s Selection
	if l.Running != nil {
		s.Requests = slices.DeleteFunc(l.Running(), func(r phase.Report) bool { return !q.matches(&r) })
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.causes { // order: the result is sorted
		add := func(r *phase.Report) {
			if r != nil && q.matches(r) {
				s.Requests = append(s.Requests, *r)
			}
		}
		for _, r := range c.latest {
			add(r)
		}
		for _, r := range c.slowest {
			if r != nil && !slices.Contains(c.latest, r) {
				add(r)
			}
		}
	}
	s.Total = len(s.Requests)
	return q.Merge(s)
}
