package cluster

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// expireLimit bounds the tokens that one entry expires.
const expireLimit = 1000

// expiryPause is the longest pause after a failed proposal or between two reclaiming entries.
const expiryPause = 500 * time.Millisecond

// runExpiry expires tokens and leases when they are due, and lets the machine reclaim what died,
// while this node leads. It sleeps until the next deadline or until something was applied.
func (l *leaderLoop) runExpiry(ctx context.Context) {
	for ctx.Err() == nil {
		var next, lease token.Instant
		var pending bool
		l.replica.View(func(m *fsm.Machine) {
			next, lease, pending = m.NextDeadline(), m.NextLeaseDeadline(), m.ReclaimPending()
		})
		now := token.InstantOf(l.cfg.Now())
		wait := min(timeUntil(next, now), timeUntil(lease, now))
		var err error
		switch {
		case timeUntil(next, now) == 0:
			_, err = l.proposer.Apply(ctx, &fsm.ExpireTokens{Limit: expireLimit})
		case wait == 0:
			_, err = l.proposer.Apply(ctx, &fsm.Tick{}) // leases go with time
		case pending:
			// At half speed, so that requests keep a core: nobody waits for what is reclaimed.
			begin := time.Now()
			_, err = l.proposer.Apply(ctx, &fsm.Tick{})
			task.Sleep(ctx, min(time.Since(begin), expiryPause))
		default:
			l.sleepUntilApplied(ctx, wait)
		}
		if err != nil && ctx.Err() == nil {
			l.cfg.Logger.Debug("sweeping", "error", err)
			l.sleepUntilApplied(ctx, expiryPause)
		}
	}
}

// timeUntil is how long it is to a deadline, an hour at most, also if there is none. States of the
// first release may hold a deadline before 1970, from which now must not be subtracted.
func timeUntil(deadline, now token.Instant) time.Duration {
	switch {
	case deadline == 0:
		return time.Hour
	case deadline <= now:
		return 0
	}
	return min(time.Hour, deadline.Sub(now))
}

func (l *leaderLoop) sleepUntilApplied(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-l.replica.AppliedSignal():
	case <-ctx.Done():
	}
}
