package revoker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
)

// pooled is a fake whose targets are the second segment of a lease's ID. It counts the calls of Target.
type pooled struct {
	*fake
	connections, sorted atomic.Int64
}

func (e *pooled) Target(l *engine.Lease) string {
	e.sorted.Add(1)
	return strings.Split(l.ID, "/")[1]
}

func (e *pooled) Connections(*engine.Request, *engine.Lease) int { return int(e.connections.Load()) }

// distantStore takes a second for each proposal.
type distantStore struct{ *testReplica }

func (s distantStore) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	<-time.After(time.Second)
	return s.testReplica.Propose(ctx, c)
}

// runFor runs a worker in a bubble of synctest, and returns when d has passed there.
func runFor(t *testing.T, d time.Duration, s Store, e engine.LeaseEngine, l Limits) {
	var start time.Time
	s.View(func(m *fsm.Machine) { start = m.Now(0).Time() })
	<-time.After(time.Until(start))
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	New(Config{Engines: map[string]engine.LeaseEngine{"fake": e}, Limits: l}).Run(ctx, s)
}

func answersAfter(d time.Duration) *fake {
	return &fake{do: func(ctx context.Context, _ *engine.Lease) error { pause(ctx, d); return ctx.Err() }}
}

func TestCallsOfATarget(t *testing.T) {
	const window = 95 * time.Millisecond // ten rounds of calls start in it
	for name, c := range map[string]struct {
		connections int64
		limits      Limits
		want        int
	}{
		"eight without a setting":      {want: 80},
		"fewer connections":            {connections: 3, want: 30},
		"more connections":             {connections: 40, want: 400},
		"PerMount limits connections":  {connections: 40, limits: Limits{PerMount: 2}, want: 20},
		"PerMount replaces the eight":  {limits: Limits{PerMount: 12}, want: 120},
		"Rate limits the starts":       {limits: Limits{Rate: 5}, want: 5},
		"unrecorded results are bound": {connections: 1, limits: Limits{Concurrency: 2}, want: 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, e := newSerialReplica(t), &pooled{fake: answersAfter(10 * time.Millisecond)}
				e.connections.Store(c.connections)
				for i := range 500 {
					p.enqueue("a/", fmt.Sprint("x/", i), "")
				}
				runFor(t, window, distantStore{p}, e, c.limits)
				if got := len(e.called()); got != c.want {
					t.Errorf("got %d calls, want %d", got, c.want)
				}
			})
		})
	}
}

func TestChangedConnectionsApplyToABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, e := newSerialReplica(t), &pooled{}
		e.connections.Store(1)
		e.fake = &fake{do: func(ctx context.Context, _ *engine.Lease) error {
			e.connections.Store(20)
			pause(ctx, 2*limitLife)
			return nil
		}}
		for i := range 50 {
			p.enqueue("a/", fmt.Sprint("x/", i), "")
		}
		runFor(t, 3*limitLife, p, e, Limits{})
		if got := len(e.called()); got != 21 {
			t.Errorf("got %d calls, want 1 and then 20", got)
		}
	})
}

func TestHangingTargetsDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSerialReplica(t)
		e := &pooled{fake: &fake{do: func(ctx context.Context, l *engine.Lease) error {
			if !strings.HasPrefix(l.ID, "a/healthy/") {
				<-ctx.Done()
			}
			return ctx.Err()
		}}}
		const hanging, healthy = 1000, 100
		for i := range hanging { // 100 targets want more calls than Limits.Concurrency
			p.enqueue("a/", fmt.Sprint(i%100, "/", i), "")
		}
		for i := range healthy {
			p.enqueue("a/", fmt.Sprint("healthy/", i), "")
		}
		runFor(t, time.Millisecond, p, e, Limits{})
		if got := p.counts(); got != (lease.RevocationCounts{Pending: hanging}) {
			t.Errorf("got %+v, want only the %d of the hanging targets", got, hanging)
		}
		if got := e.sorted.Load(); got != hanging+healthy {
			t.Errorf("got %d lookups of a target, want one for each of %d leases", got, hanging+healthy)
		}
	})
}

func TestATargetThatRefusesAtOnceIsNotFlooded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := newSerialReplica(t), &fake{do: func(context.Context, *engine.Lease) error { return errors.New("refused") }}
		for i := range 300 {
			p.enqueue("a/", fmt.Sprint("x/", i), "")
		}
		runFor(t, time.Second-time.Millisecond, p, f, Limits{})
		if got := len(f.called()); got != 200 {
			t.Errorf("got %d calls in a second, want 200", got)
		}
	})
}

// A revocation that leaves the queue while it waits at its target, as in a restore, is not attempted.
func TestRevocationsThatLeaveTheQueueAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, f := newSerialReplica(t), &fake{}
		p.enqueue("a/", "first", "")
		p.enqueue("a/", "second", "")
		f.do = func(context.Context, *engine.Lease) error {
			var r fsm.LeaseRevocation
			p.View(func(m *fsm.Machine) { r, _ = m.Leases().Revocation("a/second") })
			_, err := p.Propose(t.Context(), &fsm.FinishRevocation{ID: r.ID, Turn: r.Revocation.Turn})
			return err
		}
		runFor(t, time.Minute, p, f, Limits{PerMount: 1})
		if got := f.called(); len(got) != 1 || p.counts() != (lease.RevocationCounts{}) {
			t.Errorf("got the calls %q and %+v, want only the first and an empty queue", got, p.counts())
		}
	})
}
