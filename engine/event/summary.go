package event

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// maxEnded bounds the accessors in a Summary.
	maxEnded = 128
	// summaryBatch is the number of events that are counted under one lock.
	summaryBatch = 1024
)

// Summary describes a range of events in bounded space.
type Summary struct {
	Counts map[fsm.EventType]int `json:"counts"`
	// Ended lists the first tokens that were revoked, have expired or are used up.
	Ended []token.Accessor `json:"ended"`
	// More is set by a lock or mass revocation, whose tokens have no events of their own.
	More bool `json:"more"`
	// Missed is set if the buffer did not have all events of the range.
	Missed bool `json:"missed"`
}

// Urgent reports whether the range may have changed which tokens are refused. A flood of single
// revocations is not urgent, because the summary cannot name their tokens.
func (s *Summary) Urgent() bool {
	return len(s.Ended) > 0 && len(s.Ended) < maxEnded || s.More || s.Missed
}

// Summarize adds the events after a position and up to head to s.
func (b *Buffer) Summarize(s *Summary, after, head Position) {
	for after != head {
		after = b.summarizeBatch(s, after, head)
	}
}

// NewSummary returns the summary of no events.
func NewSummary() *Summary {
	return &Summary{Counts: map[fsm.EventType]int{}, Ended: []token.Accessor{}}
}

func (b *Buffer) summarizeBatch(s *Summary, after, head Position) (next Position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if after.before(b.floor) || head.before(after) {
		s.Missed = true
		return head
	}
	from, to, next := b.countUpTo(after), b.countUpTo(head), head
	if to > from+summaryBatch {
		to = from + summaryBatch
		next = b.slot(to - 1).position
	}
	for i := from; i < to; i++ {
		s.add(&b.slot(i).event)
	}
	return next
}

func (s *Summary) add(e *fsm.Event) {
	s.Counts[e.Type]++
	s.More = s.More || e.More
	switch e.Type {
	case fsm.EventTokenRevoked, fsm.EventTokenExpired, fsm.EventTokenUsedUp:
		if !e.Token.IsZero() && len(s.Ended) < maxEnded {
			s.Ended = append(s.Ended, e.Token.Record().Accessor)
		}
	}
}
