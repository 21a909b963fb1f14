package limit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/fairqueue"
	"github.com/tokengrove/grove/internal/phase"
)

// maxBriefTurn ends the turn of a request that is blocked. Its rest then fits into the restCredit.
const maxBriefTurn = restCredit / restFactor

// Turn is the place of a job at a processor, or in the queue. It is safe for concurrent use.
type Turn struct {
	Job
	scheduler *Scheduler
	account   *account
	started   chan struct{} // nil if the job was not queued
	contended bool
	ended     atomic.Bool

	// These are guarded by scheduler.mu.
	waiter     *fairqueue.Waiter[*Turn] // nil once the job has started
	began      time.Duration
	stopExpiry func() bool // nil unless the work is brief
}

func (t *Turn) start(now time.Duration) {
	t.scheduler.running++
	t.account.running++
	t.waiter, t.began = nil, now
	if t.Work == engine.BriefWork {
		t.stopExpiry = t.scheduler.clock.AfterFunc(maxBriefTurn, t.End)
	}
}

// WasQueued reports whether the job must call Wait before it computes.
func (t *Turn) WasQueued() bool { return t.started != nil }

// WasContended reports whether another party was present when the job was queued.
func (t *Turn) WasContended() bool { return t.contended }

// Wait returns true when a queued job may compute, and false if ctx ends first.
func (t *Turn) Wait(ctx context.Context) bool {
	defer phase.Begin(ctx, phase.Queue).End()
	select {
	case <-t.started:
		return true
	case <-ctx.Done():
		return false
	}
}

// IsOver reports whether the turn has ended.
func (t *Turn) IsOver() bool { return t.ended.Load() }

// AddCost makes the account rest for work of the job outside of its turn. The turn may be over.
func (t *Turn) AddCost(cost time.Duration) {
	s := t.scheduler
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addRest(t, s.clock.Now(), min(cost, maxBriefTurn))
}

// End frees the processor, or the place in the queue. Further calls do nothing.
func (t *Turn) End() {
	if t.ended.Swap(true) {
		return
	}
	s, a := t.scheduler, t.account
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Now()
	if t.waiter.Remove() {
		s.dropEmptyQueue(a)
	} else {
		s.running--
		a.running--
		s.addRest(t, t.began, now-t.began)
	}
	if t.stopExpiry != nil {
		t.stopExpiry()
	}
	s.dispatch(now)
}
