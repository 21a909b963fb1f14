package revoker

import (
	"cmp"
	"encoding/binary"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// sortBatch is the number of leases that are decrypted for their targets before attempts may start again.
	sortBatch = 512
	// limitLife is how long a target's limit is used before it is read from the configuration again.
	limitLife = time.Second
)

// schedule sorts the replicated queue into one queue for each target. It follows only the changes, so each
// revocation costs O(log n). One goroutine uses it, without the machine's lock.
//
// A revocation is first in unsorted. When it is due, it moves to its target, and then to inFlight.
type schedule struct {
	concurrency int // see Limits
	serviceOf   func(*fsm.LeaseRevocation) string
	limitOf     func(*fsm.LeaseRevocation) int

	queue    fsm.FrozenRevocationQueue
	waiting  map[string]*entry    // by lease ID: those in unsorted or at a target
	unsorted ordered.Tree[*entry] // by entry.place
	targets  map[targetName]*target
	ready    []*target       // take turns to start an attempt
	inFlight map[string]bool // by lease ID, until the result is recorded

	namespaces namespace.Table
	teams      map[namespace.ID]*team
}

// entry is a revocation that waits for its attempt.
type entry struct {
	id     string
	due    token.Instant
	place  string  // sorts by due, then by turn
	target *target // nil while the entry is unsorted
}

// targetName is a service that the engine has named, or else the whole mount.
type targetName struct{ mount, service string }

// target is the queue of one service. It exists while it has due revocations or calls.
type target struct {
	name      targetName
	team      *team                // nil in the root namespace
	due       ordered.Tree[*entry] // by entry.place
	calls     int                  // in progress
	limit     int                  // of calls
	limitRead time.Time
	isReady   bool // whether it is in schedule.ready
}

// attempt is a revocation in flight.
type attempt struct {
	fsm.LeaseRevocation
	target *target
	// probeAfter is the delay of the next attempt if this one was a failed probe, which is not replicated.
	probeAfter time.Duration
}

// follow takes over a newer version of the replicated queue.
func (s *schedule) follow(queue fsm.FrozenRevocationQueue) {
	earlier := s.queue
	s.queue = queue
	s.queue.ChangedSince(&earlier, func(id string) { s.refresh(id, 0) })
}

// refresh makes the entry of a lease agree with the replicated queue. A parked revocation is not due before probeAt.
func (s *schedule) refresh(id string, probeAt token.Instant) {
	if e := s.waiting[id]; e != nil {
		delete(s.waiting, id)
		if e.target == nil {
			s.unsorted = ordered.Delete(s.unsorted, e.place)
		} else {
			e.target.due = ordered.Delete(e.target.due, e.place)
			s.review(e.target)
		}
	}
	l, ok := s.queue.GetOrParked(id)
	if !ok || s.inFlight[id] {
		return
	}
	due := l.Revocation.Next
	if l.Revocation.Parked {
		due = max(due, probeAt)
	}
	e := &entry{id: id, due: due, place: placeOf(l, due)}
	s.waiting[id] = e
	s.unsorted = ordered.Put(s.unsorted, e.place, e, 0)
}

// placeOf includes the ID, because after a restore another lease may have the same time and turn.
func placeOf(l *lease.Lease, due token.Instant) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(due))
	return string(binary.BigEndian.AppendUint64(b, l.Revocation.Turn)) + l.ID
}

// sortDue moves up to sortBatch due revocations to their targets, and reports whether more may be due.
func (s *schedule) sortDue(now token.Instant) (more bool) {
	for range sortBatch {
		e := firstEntry(s.unsorted)
		if e == nil || e.due > now {
			return false
		}
		r := s.revocation(e)
		name := targetName{r.Lease.Mount, s.serviceOf(&r)}
		if s.targets[name] == nil {
			s.targets[name] = &target{name: name, team: s.joinTeam(e.id), limit: 1}
		}
		e.target, s.unsorted = s.targets[name], ordered.Delete(s.unsorted, e.place)
		e.target.due = ordered.Put(e.target.due, e.place, e, 0)
		s.review(e.target)
	}
	return true
}

func firstEntry(entries ordered.Tree[*entry]) *entry {
	for _, e := range ordered.All(entries) {
		return e
	}
	return nil
}

func (s *schedule) revocation(e *entry) fsm.LeaseRevocation {
	l, _ := s.queue.GetOrParked(e.id)
	return s.queue.Revocation(l)
}

// review gives a target a turn if it can start an attempt, and forgets it if it has no work.
func (s *schedule) review(t *target) {
	switch waiting := ordered.Len(t.due); {
	case t.isReady:
	case waiting > 0 && t.calls < t.limit:
		t.isReady, s.ready = true, append(s.ready, t)
	case waiting == 0 && t.calls == 0:
		delete(s.targets, t.name)
		s.leaveTeam(t)
	}
}

// next claims the oldest revocation of the target whose turn it is. It returns nil if none may start.
func (s *schedule) next(now time.Time) *attempt {
	for len(s.ready) > 0 && len(s.inFlight) < 2*s.concurrency {
		t := s.ready[0]
		t.isReady, s.ready = false, s.ready[1:]
		e := firstEntry(t.due)
		if e == nil {
			s.passTurn(t.team)
			s.review(t)
			continue
		}
		if s.holdBack(t) {
			continue
		}
		if t.calls > 0 && len(s.inFlight) >= s.concurrency {
			continue // the end of one of its calls gives it the next turn
		}
		a := &attempt{LeaseRevocation: s.revocation(e), target: t}
		if now.Sub(t.limitRead).Abs() >= limitLife {
			t.limit, t.limitRead = cmp.Or(s.limitOf(&a.LeaseRevocation), defaultCalls), now
		}
		if t.calls >= t.limit {
			continue
		}
		delete(s.waiting, e.id)
		t.due, s.inFlight[e.id] = ordered.Delete(t.due, e.place), true
		t.calls++
		t.team.countCalls(1)
		s.review(t)
		return a
	}
	return nil
}

// endCall lets the target take its next call while the result of a is replicated.
func (s *schedule) endCall(a *attempt) {
	a.target.calls--
	a.target.team.countCalls(-1)
	s.passTurn(a.target.team)
	s.review(a.target)
}

// release ends an attempt. The schedule must have followed the queue since the result was recorded, or the
// revocation would start again.
func (s *schedule) release(a *attempt, now token.Instant) {
	delete(s.inFlight, a.ID)
	s.refresh(a.ID, now.Add(a.probeAfter))
}
