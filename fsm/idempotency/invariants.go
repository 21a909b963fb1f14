package idempotency

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Restore adds the next record of a snapshot.
func (t *Table) Restore(r Record) error {
	if q := &t.queue; q.len() > 0 && q.at(q.end-1).At > r.At {
		return fmt.Errorf("a remembered answer of %d after one of %d", r.At, q.at(q.end-1).At)
	}
	if s := t.callers[r.Caller]; s != nil {
		if _, ok := s.places[r.Key]; ok {
			return fmt.Errorf("two remembered answers of caller %s under key %x", r.Caller, r.Key)
		}
	}
	t.Add(r)
	return nil
}

// Check verifies the invariants of the package at the machine's time.
func (t *Table) Check(at token.Instant) error {
	count, bytes, last := 0, 0, token.Instant(0)
	for i, r := range t.queue.all {
		if r.At < last || r.At > at {
			return fmt.Errorf("an answer of time %d follows one of time %d, the time is %d", r.At, last, at)
		}
		s := t.callers[r.Caller]
		if s == nil {
			return fmt.Errorf("answer of the unknown caller %s", r.Caller)
		}
		if place, ok := s.places[r.Key]; !ok || place != i {
			return fmt.Errorf("answer %d of caller %s is missing in the caller's index", i, r.Caller)
		}
		if !t.isRevoked(s) {
			bytes += r.size()
		}
		count, last = count+1, r.At
	}
	if t.queue.len() > 0 && t.queue.at(t.queue.first) == nil {
		return fmt.Errorf("the queue of answers starts with a gap")
	}
	for _, s := range t.callers { // order: a sum
		if !t.isRevoked(s) {
			bytes += callerOverhead
		}
	}
	if count != t.count || bytes != t.bytes {
		return fmt.Errorf("%d answers of %d bytes, counted %d of %d", count, bytes, t.count, t.bytes)
	}
	return t.checkCallers()
}

func (t *Table) checkCallers() error {
	left, count, revocable := 0, 0, 0
	for h, s := range t.callers { // order: any failure will do
		if len(s.places) == 0 || len(s.places) > MaxKeys {
			return fmt.Errorf("caller %s has %d answers, 1 to %d are allowed", h, len(s.places), MaxKeys)
		}
		if err := t.checkCaller(h, s); err != nil {
			return err
		}
		if t.anyRecord(s).AfterDeath != nil {
			left++
		}
		count += len(s.places)
		if s.path != "" && !t.isRevoked(s) {
			revocable++
		}
	}
	if revocable != ordered.Len(t.revocable) {
		return fmt.Errorf("%d dead callers may be revoked, %d are indexed",
			revocable, ordered.Len(t.revocable))
	}
	if left != len(t.deadCallers) || count != t.count {
		return fmt.Errorf("%d answers and %d dead callers in the index, the counters are %d and %d",
			count, left, t.count, len(t.deadCallers))
	}
	return nil
}

func (t *Table) checkCaller(h token.Hash, s *callerRecords) error {
	bytes, one := callerOverhead, t.anyRecord(s)
	for _, place := range s.places { // order: any failure will do
		r := t.queue.at(place)
		if r.Caller != h || r.Accessor != one.Accessor || (r.AfterDeath == nil) != (one.AfterDeath == nil) {
			return fmt.Errorf("caller %s has answers of different tokens", h)
		}
		bytes += r.size()
	}
	if bytes != s.bytes {
		return fmt.Errorf("answers of caller %s have %d bytes, counted %d", h, bytes, s.bytes)
	}
	if one.AfterDeath != nil && t.deadCallers[one.Accessor] != h {
		return fmt.Errorf("the dead caller %s is not found by its accessor", h)
	}
	if one.mayBeRevoked() != (s.path != "") {
		return fmt.Errorf("the caller %s is indexed under path %q", h, s.path)
	}
	return nil
}
