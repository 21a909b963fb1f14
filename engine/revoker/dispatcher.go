package revoker

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// dispatcher starts the attempts of one call of Worker.Run.
type dispatcher struct {
	worker   *Worker
	store    Store
	schedule schedule
	rate     tokenBucket
	attempts sync.WaitGroup
	// Each attempt is sent to called, and later to recorded. Both have room for all attempts in flight.
	called, recorded chan *attempt
}

func newDispatcher(w *Worker, s Store) *dispatcher {
	rate, mostInFlight := float64(w.cfg.Rate), 2*w.cfg.Concurrency
	return &dispatcher{
		worker: w, store: s, rate: tokenBucket{rate: rate, left: rate, last: w.cfg.Now()},
		called: make(chan *attempt, mostInFlight), recorded: make(chan *attempt, mostInFlight),
		schedule: schedule{
			concurrency: w.cfg.Concurrency, serviceOf: w.serviceOf,
			limitOf: func(r *fsm.LeaseRevocation) int { return w.limitOf(s, r) },
			waiting: map[string]*entry{}, targets: map[targetName]*target{}, inFlight: map[string]bool{},
			teams: map[namespace.ID]*team{},
		},
	}
}

// run starts attempts until ctx ends, and then waits for them.
func (d *dispatcher) run(ctx context.Context, changed <-chan struct{}) {
	defer d.attempts.Wait()
	var recorded []*attempt
	for ctx.Err() == nil {
		for range len(d.recorded) {
			recorded = append(recorded, <-d.recorded)
		}
		for range len(d.called) {
			d.schedule.endCall(<-d.called)
		}
		again := d.startDue(ctx, recorded)
		recorded = nil
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		case a := <-d.called:
			d.schedule.endCall(a)
		case a := <-d.recorded:
			recorded = append(recorded, a)
		}
	}
}

// startDue reads the queue, releases the attempts whose results it contains, and starts all that may start.
// It returns a timer if work remains that no event will announce.
func (d *dispatcher) startDue(ctx context.Context, recorded []*attempt) <-chan time.Time {
	var queue fsm.FrozenRevocationQueue
	clock, now := d.worker.cfg.Now(), token.InstantOf(d.worker.cfg.Now())
	d.store.View(func(m *fsm.Machine) {
		queue, now, d.schedule.namespaces = m.Leases().FreezeQueue(), m.Now(now), m.View().Namespaces()
	})
	d.schedule.follow(queue)
	for _, a := range recorded {
		d.schedule.release(a, now)
	}
	moreDue := d.schedule.sortDue(now)
	allowed := d.rate.refill(clock)
	for ; allowed > 0; allowed-- {
		a := d.schedule.next(clock)
		if a == nil {
			break
		}
		d.rate.left--
		d.attempts.Go(func() { d.attempt(ctx, a) })
	}
	switch {
	case moreDue:
		return time.After(0)
	case allowed == 0:
		return time.After(minPoll)
	}
	return nil
}

// attempt tries one revocation and replicates the result.
func (d *dispatcher) attempt(ctx context.Context, a *attempt) {
	err := d.worker.revoke(ctx, d.store, &a.LeaseRevocation)
	if err != nil && !a.Revocation.Forced {
		pause(ctx, failurePause)
	}
	d.called <- a
	if a.Revocation.Parked && !a.IsHeld() && isUnreachable(err) {
		a.probeAfter = d.worker.retryDelay(err, a.Revocation.Attempts)
	} else {
		d.worker.record(ctx, d.store, &a.LeaseRevocation, err)
	}
	d.recorded <- a
}

// tokenBucket limits the rate at which attempts start, unless that is 0. Its burst is one second's worth.
type tokenBucket struct {
	rate, left float64
	last       time.Time
}

// refill updates the bucket and returns the number of attempts that may start now.
func (b *tokenBucket) refill(now time.Time) int {
	if b.rate == 0 {
		return math.MaxInt
	}
	b.left = min(b.rate, b.left+max(0, now.Sub(b.last).Seconds())*b.rate)
	b.last = now
	return int(b.left)
}
