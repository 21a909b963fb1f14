package propose

import (
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// batchesInFlight is the number of unanswered batches that a forwarder may have before it delays
// the next one. It is high because the leader merges batches again before the disk sync. Small
// batches are therefore cheap, and a command that waited here would wait twice.
const batchesInFlight = 16

// batchSlots limits the unanswered batches of a forwarder. A node that is far from the leader would
// use up batchesInFlight early in each round trip, and then send nothing. Further batches therefore
// follow at the intervals of a task.Pace.
type batchSlots struct {
	released chan struct{}

	mu   sync.Mutex
	used int
	pace task.Pace
}

func newBatchSlots() *batchSlots { return &batchSlots{released: make(chan struct{}, 1)} }

// acquire waits for a slot, and returns false if closed is closed first. Only one goroutine may
// call it.
func (s *batchSlots) acquire(closed <-chan struct{}) bool {
	for {
		ok, due := s.tryAcquire()
		if ok {
			return true
		}
		select {
		case <-due:
		case <-s.released:
		case <-closed:
			return false
		}
	}
}

// tryAcquire takes a slot if one is free. Otherwise due fires at the time for another try, or is
// nil if the caller must wait for a release.
func (s *batchSlots) tryAcquire() (ok bool, due <-chan time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used >= batchesInFlight {
		wait, overlaps := s.pace.UntilNext()
		if !overlaps || s.used >= task.MaxOverlapping {
			return false, nil
		}
		if wait > 0 {
			return false, time.After(wait)
		}
	}
	s.used++
	s.pace.Start()
	return true, nil
}

// release frees the slot of a batch that was sent at started.
func (s *batchSlots) release(started time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.used--
	s.pace.Finish(started)
	select {
	case s.released <- struct{}{}:
	default:
	}
}
