package readindex

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// A replica that has applied a read index holds every write that was acknowledged before the index
// was requested. The time of that request is the only measure of the replica's age. Raft's
// heartbeats and its leader state prove nothing: heartbeats also reach a follower that gets no
// entries, they wait in the socket of a paused process, and a paused leader still believes that it
// leads.

// refreshInterval is how often a node without linearizable reads confirms its state. The
// wake-ups are a noticeable part of an idle node's CPU time.
const refreshInterval = 2 * time.Second

// A node with Config.StaleAge confirms its state refreshesPerStaleAge times in that span, but at most once in
// minRefreshInterval.
const (
	refreshesPerStaleAge = 20
	minRefreshInterval   = 50 * time.Millisecond
)

// Confirm records that the replica has applied a read index. The index was requested no earlier
// than the given time. Confirmations within a millisecond are recorded once, so that concurrent
// reads do not compete for the currentAt pointer.
func (s *Service) Confirm(requested time.Time) {
	if now := time.Now(); s.age(now) > s.cfg.ShortInterruption {
		s.recoveredAt.Store(new(now))
		if s.age(now) > s.cfg.LongInterruption {
			s.resumedAt.Store(new(now))
		}
	}
	for {
		old := s.currentAt.Load()
		if old != nil && requested.Sub(*old) < time.Millisecond {
			return
		}
		if s.currentAt.CompareAndSwap(old, new(requested)) {
			return
		}
	}
}

// timeOf returns the stored time, or the zero time before the first Store.
func timeOf(stored *atomic.Pointer[time.Time]) (at time.Time) {
	if p := stored.Load(); p != nil {
		at = *p
	}
	return at
}

// Confirmed reports whether the replica has been current at any time since the node started.
func (s *Service) Confirmed() bool { return s.currentAt.Load() != nil }

// RecoveredAt returns the time of the latest confirmation at which the replica's age exceeded
// Config.ShortInterruption.
func (s *Service) RecoveredAt() time.Time { return timeOf(&s.recoveredAt) }

// ResumedAt returns the time of the latest confirmation at which the replica's age exceeded
// Config.LongInterruption.
func (s *Service) ResumedAt() time.Time { return timeOf(&s.resumedAt) }

// StateAge returns the time since the replica was last known to be current. It returns
// fsm.UnknownAge before the first confirmation, and after the replica has stopped.
func (s *Service) StateAge() time.Duration {
	if s.cfg.Replica.Err() != nil {
		return fsm.UnknownAge
	}
	return s.age(time.Now())
}

// age returns the time since the replica was last current. It uses both clocks, because the
// monotonic one stops while a machine is suspended, and the wall clock can be set back.
func (s *Service) age(now time.Time) time.Duration {
	at := s.currentAt.Load()
	if at == nil {
		return fsm.UnknownAge
	}
	monotonic := now.Sub(*at)
	wall := now.Round(0).Sub(*at)
	return max(0, monotonic, wall)
}

// KeepFresh confirms the state at regular intervals and at every change of the leader, until the
// node closes. A node that loses its leader can then serve stale reads although it was idle before.
func (s *Service) KeepFresh() {
	interval := refreshInterval
	if s.cfg.StaleAge > 0 {
		needed := max(s.cfg.StaleAge/refreshesPerStaleAge, minRefreshInterval)
		interval = min(interval, needed)
	}
	recent := interval / 4 // a state that was confirmed within this time needs no refresh
	for s.cfg.Tasks.Context().Err() == nil {
		_, known, leaderCtx := s.cfg.Leader.Current()
		if known && s.StateAge() > recent {
			if err := s.refresh(leaderCtx); err != nil {
				s.cfg.Logger.Trace("failed to confirm that the state is current", "error", err)
			}
		}
		select {
		case <-task.Tick(interval):
		case <-leaderCtx.Done():
		case <-s.cfg.Tasks.Done():
		}
	}
}

// refresh confirms the state with a background read index, which does not keep the cluster from
// quiescing. It gives up when leaderCtx ends.
func (s *Service) refresh(leaderCtx context.Context) error {
	ctx, cancel := context.WithTimeout(s.cfg.Tasks.Context(), rpc.RequestTimeout)
	defer cancel()
	defer context.AfterFunc(leaderCtx, cancel)()
	requested := time.Now()
	index, err := s.backgroundReadIndex(ctx)
	if err != nil {
		return err
	}
	s.cfg.Replica.NoteCommitted(index)
	if err := s.cfg.Replica.WaitForIndex(ctx, index); err != nil {
		return err
	}
	if err := s.cfg.SyncClock(ctx); err != nil {
		return err
	}
	s.Confirm(requested)
	return nil
}
