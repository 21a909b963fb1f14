// Package expiry gives the log an entry when a deadline passes, because the state machine has no
// clock. The leader's Expirer does so for the deadlines that the state keeps in order. Every node's
// Stamper does so for the other deadlines, such as those of batch tokens and secret IDs.
//
// Contract: this package only proposes. The state machine decides what has expired, by the time in the
// entry.
package expiry

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/clustertime"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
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

// Config holds the dependencies of an Expirer.
type Config struct {
	Logger   hclog.Logger
	Replica  *replica.Replica
	Clocks   *clockskew.Monitor
	Proposer *propose.Proposer
	// Distance returns the round trip to the nearest majority of the voters.
	Distance func() time.Duration
}

// Expirer proposes the entries that end tokens, leases and all other state with a deadline.
type Expirer struct{ cfg Config }

// New returns an Expirer.
func New(cfg Config) *Expirer { return &Expirer{cfg: cfg} }

// agenda describes the entries that the leader has to propose. A deadline of 0 means none.
type agenda struct {
	token, lease, lock, certificate, policy, retention token.Instant // the next deadline of each kind

	stamp          token.Instant // when an entry is due; see clustertime.Clock.StampInterval
	reclaimPending bool
	hasCalendar    bool
}

// timeUntilFirst returns the time until the first deadline of any kind.
func (a agenda) timeUntilFirst(now token.Instant) time.Duration {
	wait := timeUntil(a.token, now)
	for _, deadline := range [...]token.Instant{a.lease, a.lock, a.certificate, a.policy, a.retention, a.stamp} {
		wait = min(wait, timeUntil(deadline, now))
	}
	return wait
}

func (e *Expirer) readAgenda(clock clustertime.Clock) (a agenda) {
	e.cfg.Replica.View(func(m *fsm.Machine) {
		a = agenda{
			token:          m.Tokens().NextDeadline(),
			lease:          m.Leases().NextDeadline(),
			reclaimPending: m.ReclaimPending(),
			lock:           m.Tokens().NextLockDeadline(),
			certificate:    m.Certificates().NextDeadline(),
			policy:         m.Rules().NextDeadline(),
			retention:      m.NextRetentionDeadline(),
			hasCalendar:    m.ClusterVersion() >= fsm.CalendarVersion,
		}
		if interval := clock.StampInterval(); interval > 0 {
			a.stamp = m.Now(0).Add(interval)
		}
	})
	return a
}

// Run expires tokens and leases and drives the reclaiming of dead tokens, until ctx ends with the
// leadership. It also keeps the log's time and calendar current. It sleeps until the next deadline or the
// next applied entry.
func (e *Expirer) Run(ctx context.Context) {
	pause := firstReclaimPause
	for ctx.Err() == nil {
		clock := e.cfg.Clocks.Clock()
		next := e.readAgenda(clock)
		now := token.InstantOf(e.cfg.Clocks.Now())
		wait := next.timeUntilFirst(now)
		era, eraIsUnlogged := clock.UnloggedEra()
		var err error
		switch {
		case eraIsUnlogged && next.hasCalendar:
			_, err = e.cfg.Proposer.Apply(ctx, &fsm.BeginEra{Era: era})
		case timeUntil(next.token, now) == 0:
			_, err = e.cfg.Proposer.Apply(ctx, &fsm.ExpireTokens{Limit: expireLimit})
		case wait == 0:
			// All state other than tokens expires as soon as an entry advances the time.
			_, err = e.cfg.Proposer.Apply(ctx, &fsm.Tick{})
		case next.reclaimPending:
			task.Sleep(ctx, pause)
			begin := time.Now()
			_, err = e.cfg.Proposer.Apply(ctx, &fsm.Tick{})
			pause = reclaimPause(time.Since(begin), e.cfg.Distance())
		default:
			pause = firstReclaimPause
			e.sleepUntilApplied(ctx, wait)
		}
		if err != nil && ctx.Err() == nil {
			e.cfg.Logger.Debug("failed to propose an expiry", "error", err)
			e.sleepUntilApplied(ctx, expiryPause)
		}
	}
}

// reclaimPause returns the pause after an entry that reclaims dead tokens. Reclaiming is not
// urgent, so the pause is four times as long as the work, which lets slower followers keep up.
// Otherwise their reads would wait for the backlog. took is the duration of the proposal. It
// includes distance, the round trip to distant voters, which counts as a part of the pause and not
// as work.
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

func (e *Expirer) sleepUntilApplied(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-e.cfg.Replica.AppliedSignal():
	case <-e.cfg.Clocks.Changed():
	case <-ctx.Done():
	}
}
