package expiry

import (
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// deadlineResolution is the length of the intervals into which deadlines are grouped. All
	// deadlines of one interval share a log entry.
	deadlineResolution = time.Second
	// maxDeadlines bounds a deadlineSet. For the deadlines beyond it, the log gets an entry in each
	// overflowInterval.
	maxDeadlines     = 8192
	overflowInterval = time.Minute
)

// deadlineSet holds deadlines that cause no log entry by themselves, such as those of batch tokens.
type deadlineSet struct {
	earlier chan struct{} // signals a new first deadline

	mu       sync.Mutex
	sorted   []token.Instant // the latest deadline of each deadlineResolution
	overflow token.Instant   // the latest deadline that did not fit
}

func newDeadlineSet() *deadlineSet { return &deadlineSet{earlier: make(chan struct{}, 1)} }

func (s *deadlineSet) add(deadline token.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	const step = token.Instant(deadlineResolution)
	i, _ := slices.BinarySearch(s.sorted, deadline/step*step)
	if i < len(s.sorted) && s.sorted[i]/step == deadline/step {
		s.sorted[i] = max(s.sorted[i], deadline)
		return
	}
	s.sorted = slices.Insert(s.sorted, i, deadline)
	if len(s.sorted) > maxDeadlines {
		s.overflow = max(s.overflow, s.sorted[maxDeadlines])
		s.sorted = s.sorted[:maxDeadlines]
	}
	if i == 0 {
		select {
		case s.earlier <- struct{}{}:
		default:
		}
	}
}

// next drops the deadlines up to logged, the time of the last log entry. It returns the time at
// which the log needs its next entry, or 0 if it needs none.
func (s *deadlineSet) next(logged token.Instant) (due token.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	passed, _ := slices.BinarySearch(s.sorted, logged+1)
	s.sorted = s.sorted[passed:]
	if len(s.sorted) > 0 {
		due = s.sorted[0]
	}
	if s.overflow > logged {
		due = policy.Earlier(due, min(s.overflow, logged.Add(overflowInterval)))
	}
	return due
}
