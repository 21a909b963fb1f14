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

// firstReclaimPause lets the followers finish a large revocation before reclaiming starts.
const firstReclaimPause = 100 * time.Millisecond

// runExpiry expires tokens and leases and drives the reclaiming of dead tokens while this node
// leads. It also keeps the log's time and calendar current. It sleeps until the next deadline or the next
// applied entry.
func (l *leaderLoop) runExpiry(ctx context.Context) {
	pause := firstReclaimPause
	for ctx.Err() == nil {
		var next, lease, lock, certificate, policy, stamp token.Instant
		var pending, hasCalendar bool
		clock := l.clocks.Clock()
		l.replica.View(func(m *fsm.Machine) {
			next, lease, pending = m.Tokens().NextDeadline(), m.Leases().NextDeadline(), m.ReclaimPending()
			lock, certificate = m.Tokens().NextLockDeadline(), m.Certificates().NextDeadline()
			policy, hasCalendar = m.Rules().NextDeadline(), m.ClusterVersion() >= fsm.CalendarVersion
			if interval := clock.StampInterval(); interval > 0 {
				stamp = m.Now(0).Add(interval)
			}
		})
		now := token.InstantOf(l.clocks.Now())
		wait := min(timeUntil(next, now), timeUntil(lease, now), timeUntil(lock, now), timeUntil(certificate, now))
		wait = min(wait, timeUntil(policy, now), timeUntil(stamp, now))
		var err error
		switch era, unlogged := clock.UnloggedEra(); {
		case unlogged && hasCalendar:
			_, err = l.proposer.Apply(ctx, &fsm.BeginEra{Era: era})
		case timeUntil(next, now) == 0:
			_, err = l.proposer.Apply(ctx, &fsm.ExpireTokens{Limit: expireLimit})
		case wait == 0:
			_, err = l.proposer.Apply(ctx, &fsm.Tick{}) // all but tokens expire as time advances
		case pending:
			task.Sleep(ctx, pause)
			begin := time.Now()
			_, err = l.proposer.Apply(ctx, &fsm.Tick{})
			pause = reclaimPause(time.Since(begin), l.distance())
		default:
			pause = firstReclaimPause
			l.sleepUntilApplied(ctx, wait)
		}
		if err != nil && ctx.Err() == nil {
			l.cfg.Logger.Debug("failed to propose an expiry", "error", err)
			l.sleepUntilApplied(ctx, expiryPause)
		}
	}
}

// reclaimPause returns the pause after a reclaiming entry. Reclaiming is not urgent, so the pause is four times
// as long as the work, and slower followers keep up. Otherwise their reads would wait for the backlog. The
// wait for distant voters is no work, but a part of the pause.
func reclaimPause(took, distance time.Duration) time.Duration {
	work := took - distance
	return min(max(0, 4*work-distance), expiryPause)
}

// timeUntil returns the time until deadline, at most an hour. Zero means no deadline. A state of
// the first release can hold a deadline before 1970, for which the subtraction could overflow.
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
	case <-l.clocks.Changed():
	case <-ctx.Done():
	}
}
