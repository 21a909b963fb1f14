package replica

import (
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// EventSink receives the events of a replica in log order. Its methods run under the replica's
// lock, so they must return quickly and must not use the replica.
type EventSink interface {
	// Append receives the events of one log entry, possibly none. It must not retain the slice.
	Append(index uint64, at token.Instant, events []fsm.Event)
	// Reset reports that the events up to index are unknown, because a snapshot was restored.
	Reset(index uint64)
}

// eventSource passes events to a sink. Replica.mu guards it.
type eventSource struct {
	sink     EventSink // may be nil
	leaderOf func(term uint64) string
	term     uint64 // of the last entry or snapshot
}

// SetEventSink sends the events of all further entries to sink. leaderOf returns the ID of the
// leader of a term, "" if it is unknown.
func (r *Replica) SetEventSink(sink EventSink, leaderOf func(term uint64) string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events.sink, r.events.leaderOf = sink, leaderOf
	sink.Reset(r.machine.Index())
}

// publish sends the events of an entry. A change of the leader is an event of the first entry of
// its term, so that it has the same position on all nodes.
func (s *eventSource) publish(l *raft.Log, at token.Instant, events []fsm.Event) {
	newTerm := l.Term != s.term
	s.term = l.Term
	if s.sink == nil {
		return
	}
	if newTerm && at != 0 { // the bootstrap configuration has neither a leader nor a time
		events = append(events, fsm.Event{
			Type: fsm.EventLeaderChanged, Detail: &fsm.EventDetail{Term: l.Term, Leader: s.leaderOf(l.Term)},
		})
	}
	s.sink.Append(l.Index, at, events)
}

// reset reports that the state of a snapshot that ends at index has become visible.
func (s *eventSource) reset(index uint64) {
	if s.sink != nil {
		s.sink.Reset(index)
	}
}
