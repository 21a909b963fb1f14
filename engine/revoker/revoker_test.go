package revoker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
)

func TestRevokesEndedLeases(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	for i := range 100 {
		p.enqueue("a/", fmt.Sprint("x/", i), "")
	}
	p.start(f, Limits{})
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
	p.enqueue("b/", "y", "")
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
	if got := f.called(); len(got) != 101 {
		t.Errorf("%d calls, want 101", len(got))
	}
}

func TestEnginesGetTheSuppliedOutside(t *testing.T) {
	outside := &remote.Outside{}
	rq, _ := New(Config{Outside: outside}).request(newTestReplica(t), &fsm.LeaseRevocation{})
	if rq.Outside != outside {
		t.Errorf("got %p, want %p", rq.Outside, outside)
	}
}

// Each failure increases the backoff, and the last one parks the revocation.
func TestFailuresAreRetriedAndParked(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	f.do = func(_ context.Context, l *engine.Lease) error {
		if l.Attempt == 2 {
			panic("odd")
		}
		return fmt.Errorf("failure %d", l.Attempt)
	}
	p.enqueue("a/", "x", "")
	p.start(f, Limits{Attempts: 3, Longest: time.Hour})
	for n, wait := range []time.Duration{time.Second, 2 * time.Second, untilRetried} {
		p.waitUntil("tried", func() bool { return len(f.called()) == n+1 })
		var r fsm.LeaseRevocation
		p.waitUntil("noted", func() bool {
			p.View(func(m *fsm.Machine) { r, _ = m.Leases().Revocation("a/x") })
			return int(r.Revocation.Attempts) == n+1
		})
		text := map[int]string{0: "failure 1", 1: "panicked: odd", 2: "failure 3"}[n]
		if got := r.Revocation.Next.Sub(p.at); got > wait || got < wait/10*8 || !strings.Contains(r.Revocation.Error, text) {
			t.Errorf("after failure %d: again in %s because of %q, want some %s and %q", n+1, got, r.Revocation.Error, wait, text)
		}
		p.advance(min(wait, time.Hour))
	}
	if got := p.counts(); got != (lease.RevocationCounts{Parked: 1}) {
		t.Errorf("%+v, want one that is parked", got)
	}
	f.mu.Lock()
	f.do = nil
	f.mu.Unlock()
	p.must(&fsm.RetryRevocation{Caller: p.caller(), ID: "a/x"})
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
}

// A target that is only unreachable is asked every 30 seconds, also by the next leader and after its revocation is
// parked. The probes of a parked revocation write nothing.
func TestUnreachableTargetIsProbed(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	f.do = func(context.Context, *engine.Lease) error {
		return errors.Join(engine.Invalid("one address refuses"), engine.Unreachable("another is down"))
	}
	const attempts = 7 // the usual backoff reaches a minute
	p.enqueue("a/", "x", "")
	stop := p.start(f, Limits{Attempts: attempts})
	for n := range uint32(attempts) {
		var r fsm.LeaseRevocation
		p.waitUntil("noted", func() bool {
			p.View(func(m *fsm.Machine) { r, _ = m.Leases().Revocation("a/x") })
			return r.Revocation.Attempts == n+1
		})
		wait := r.Revocation.Next.Sub(p.at)
		if wait > 30*time.Second {
			t.Fatalf("after failure %d: again in %s, want at most 30s", n+1, wait)
		}
		if n+1 == attempts {
			stop()
		}
		p.advance(wait)
	}

	parkedAt := p.m.Index()
	stop = p.start(f, Limits{Attempts: attempts})
	p.waitUntil("probed twice", func() bool {
		p.advance(time.Second)
		return len(f.called()) >= attempts+2
	})
	stop()
	if got := p.counts(); got.Parked != 1 || p.m.Index() != parkedAt {
		t.Errorf("%+v after %d writes, want one parked revocation and no write", got, p.m.Index()-parkedAt)
	}
	p.advance(30 * time.Second)
	p.start(&fake{}, Limits{Attempts: attempts})
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
}

// Leases of one resource are revoked one at a time and in order, even when attempts fail.
func TestResourceOrder(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	var busy sync.Mutex
	var done []string
	f.do = func(_ context.Context, l *engine.Lease) error {
		if !busy.TryLock() {
			t.Errorf("%s while another is under way", l.ID)
			return nil
		}
		defer busy.Unlock()
		if l.Attempt == 1 {
			return errors.New("once")
		}
		done = append(done, l.ID)
		return nil
	}
	var want []string
	for _, i := range []int{3, 1, 2, 0} {
		p.enqueue("a/", fmt.Sprint("x/", i), "r")
		want = append(want, fmt.Sprint("a/x/", i))
	}
	p.start(f, Limits{})
	p.waitUntil("empty", func() bool { p.advance(10 * time.Millisecond); return p.counts() == lease.RevocationCounts{} })
	if !slices.Equal(done, want) {
		t.Errorf("done %q, want %q", done, want)
	}
}

// A hanging mount uses only its own share of the concurrency limit.
func TestConcurrencyLimits(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	free := make(chan struct{})
	var mu sync.Mutex
	busy, most := map[string]int{}, 0
	f.do = func(ctx context.Context, l *engine.Lease) error {
		mt := l.ID[:2]
		mu.Lock()
		busy[mt]++
		most = max(most, busy["a/"])
		mu.Unlock()
		defer func() {
			mu.Lock()
			busy[mt]--
			mu.Unlock()
		}()
		if mt == "a/" {
			select {
			case <-free:
			case <-ctx.Done():
			}
		}
		return nil
	}
	for i := range 50 {
		p.enqueue("a/", fmt.Sprint("x/", i), "")
	}
	p.enqueue("b/", "y", "")
	p.start(f, Limits{Concurrency: 5, PerMount: 3, Deadline: time.Hour})
	p.waitUntil("past the mount that hangs", func() bool { return slices.Contains(f.called(), "b/y") })
	p.waitUntil("at the bound of the mount that hangs", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return busy["a/"] == 3
	})
	close(free)
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
	if most != 3 {
		t.Errorf("%d at once at one mount, want 3", most)
	}
}

// A large backlog in one mount does not delay other mounts.
func TestBacklog(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	f.do = func(ctx context.Context, l *engine.Lease) error {
		if strings.HasPrefix(l.ID, "a/") {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	for i := range 10_050 {
		p.issue("a/", fmt.Sprint("x/", i), "")
	}
	p.must(&fsm.RevokePrefix{Caller: p.caller(), Prefix: "a/x"})
	for p.m.ReclaimPending() {
		p.must(&fsm.Tick{})
	}
	p.advance(time.Second)
	p.enqueue("b/", "y", "")
	p.start(f, Limits{Deadline: time.Hour})
	p.waitUntil("past the mount that hangs", func() bool { return slices.Contains(f.called(), "b/y") })
}

// targeted is a fake that uses the first letter of a lease's name as its target.
type targeted struct{ *fake }

func (targeted) Target(l *engine.Lease) string { return strings.TrimPrefix(l.ID, "a/")[:1] }

// A slow service gets a limited number of calls and does not delay other services of its mount.
func TestSlowService(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	var hanging atomic.Int64
	free := make(chan struct{})
	f.do = func(ctx context.Context, l *engine.Lease) error {
		if strings.HasPrefix(l.ID, "a/slow") {
			hanging.Add(1)
			select {
			case <-free:
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}
	for i := range 300 {
		p.enqueue("a/", fmt.Sprint("slow/", i), "")
	}
	p.enqueue("a/", "quick/1", "")
	p.start(targeted{f}, Limits{PerMount: 2, Deadline: time.Hour})
	p.waitUntil("past the service that hangs", func() bool { return slices.Contains(f.called(), "a/quick/1") })
	p.waitUntil("at the limit of calls", func() bool { return hanging.Load() >= 2 })
	p.advance(time.Minute)
	p.enqueue("a/", "other/1", "")
	p.waitUntil("past the service that hangs", func() bool { return slices.Contains(f.called(), "a/other/1") })
	if n := hanging.Load(); n != 2 {
		t.Errorf("%d calls at once, want 2", n)
	}
	close(free)
	p.waitUntil("empty", func() bool { p.advance(time.Second); return p.counts() == lease.RevocationCounts{} })
}

// A revocation that is forced during an attempt is tried once more before it is dropped.
func TestForcedDuringAttempt(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	begun, fails := make(chan struct{}, 1), make(chan struct{})
	f.do = func(context.Context, *engine.Lease) error {
		begun <- struct{}{}
		<-fails
		return errors.New("at the old address")
	}
	p.enqueue("a/", "x", "")
	p.start(f, Limits{})
	<-begun
	p.must(&fsm.RevokeForce{Caller: p.caller(), Prefix: "a"})
	f.mu.Lock()
	f.do = nil
	f.mu.Unlock()
	close(fails)
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
	if got := f.called(); len(got) != 2 {
		t.Errorf("%d attempts, want 2: the first began before it was forced", len(got))
	}
}

// Stopping a worker leaves the queue unchanged, and the next worker revokes each lease once.
func TestHandover(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	begun := make(chan struct{}, 100)
	f.do = func(ctx context.Context, _ *engine.Lease) error {
		begun <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}
	for i := range 20 {
		p.enqueue("a/", fmt.Sprint("x/", i), "")
	}
	stop := p.start(f, Limits{PerMount: 4, Deadline: time.Hour})
	for range 4 {
		<-begun
	}
	stop()
	if got := p.counts(); got != (lease.RevocationCounts{Pending: 20}) {
		t.Errorf("after the first worker %+v, want 20 pending", got)
	}
	next := &fake{}
	p.start(next, Limits{})
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
	if got := next.called(); len(got) != 20 {
		t.Errorf("the next worker made %d calls, want 20", len(got))
	}
}

// A hanging attempt is canceled, and the stored error names the deadline.
func TestDeadlineOfAnAttempt(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	f.do = func(ctx context.Context, _ *engine.Lease) error {
		<-ctx.Done()
		return ctx.Err()
	}
	p.enqueue("a/", "x", "")
	p.start(f, Limits{Deadline: time.Millisecond})
	p.waitUntil("retrying", func() bool { return p.counts() == lease.RevocationCounts{Retrying: 1} })
	p.View(func(m *fsm.Machine) {
		if r, _ := m.Leases().Revocation("a/x"); !strings.Contains(r.Revocation.Error, "no answer within 1ms") {
			t.Errorf("the error is %q", r.Revocation.Error)
		}
	})
}

// A lease of an unknown engine type stays in the queue.
func TestUnknownEngine(t *testing.T) {
	p := newTestReplica(t)
	p.enqueue("a/", "x", "")
	p.start(nil, Limits{})
	p.waitUntil("retrying", func() bool { return p.counts() == lease.RevocationCounts{Retrying: 1} })
}

func TestTokenBucket(t *testing.T) {
	t.Parallel()
	start := time.Unix(1, 0)
	b := tokenBucket{rate: 10, left: 10, last: start}
	if n := b.refill(start); n != 10 {
		t.Errorf("%d at first, want 10", n)
	}
	b.left -= 10
	if n := b.refill(start.Add(350 * time.Millisecond)); n != 3 {
		t.Errorf("%d after 350 ms, want 3", n)
	}
	if n := b.refill(start.Add(time.Hour)); n != 10 {
		t.Errorf("%d after an hour, want 10", n)
	}
	if n := b.refill(start); n != 10 {
		t.Errorf("%d when the clock went back, want 10", n)
	}
}

// engine.RetryLater delays the next attempt, up to the maximum backoff.
func TestRetryLater(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	waits := map[string]time.Duration{"a/short": 0, "a/asked": time.Minute, "a/long": 24 * time.Hour}
	f.do = func(_ context.Context, l *engine.Lease) error {
		return &engine.RetryLater{Err: errors.New("busy"), Wait: waits[l.ID]}
	}
	for id := range waits { // order: the leases are independent
		p.enqueue("a/", strings.TrimPrefix(id, "a/"), "")
	}
	p.start(f, Limits{Longest: time.Hour})
	p.waitUntil("noted", func() bool { return p.counts().Retrying == len(waits) })
	for id, most := range map[string]time.Duration{"a/short": time.Second, "a/asked": time.Minute, "a/long": time.Hour} {
		p.View(func(m *fsm.Machine) {
			r, _ := m.Leases().Revocation(id)
			if got := r.Revocation.Next.Sub(p.at); got > most || got < most*8/10 || r.Revocation.Error != "busy" {
				t.Errorf("%s is tried again in %s because of %q, want %s", id, got, r.Revocation.Error, most)
			}
		})
	}
}

// deleter is an engine whose resources are entries of its storage.
type deleter struct{ fake }

func (*deleter) Revoke(_ context.Context, rq *engine.Request, l *engine.Lease) error {
	rq.Storage.Delete(l.Path)
	return nil
}

// The writes of Revoke are stored before the lease is gone, and do not hold up a disabled mount.
func TestWritesOfRevokeAreStored(t *testing.T) {
	p := newTestReplica(t)
	for _, mt := range []string{"a/", "b/"} {
		p.must(&fsm.Transact{Caller: p.caller(), Mount: mt, UUID: "u" + mt, Writes: []fsm.Write{
			{Kind: fsm.WritePut, Key: "x", Value: []byte("1")}, {Kind: fsm.WritePut, Key: "y", Value: []byte("1")},
		}})
		p.enqueue(mt, "x/1", "")
	}
	p.must(&fsm.DisableMount{Caller: p.caller(), Path: "b/"})
	p.start(&deleter{}, Limits{})
	p.waitUntil("empty", func() bool { return p.counts() == lease.RevocationCounts{} })
	p.View(func(m *fsm.Machine) {
		if got := m.MountTable().Storage("ua/").List("", "", 10); !slices.Equal(got, []string{"y"}) {
			t.Errorf("the storage has %q, want only y", got)
		}
	})
}

// fullStore refuses a number of proposals, as a cluster with full disks does.
type fullStore struct {
	*testReplica
	refusals atomic.Int32
}

func (s *fullStore) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if s.refusals.Add(-1) >= 0 {
		return fsm.Result{}, fsm.Errorf(fsm.Unavailable, "the disks are full")
	}
	return s.testReplica.Propose(ctx, c)
}

func TestUnrecordedResultRepeatsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, f := &fullStore{testReplica: newSerialReplica(t)}, &fake{}
		s.enqueue("a/", "x", "")
		s.refusals.Store(5)
		runFor(t, time.Minute, s, f, Limits{})
		if calls := len(f.called()); calls != 1 || s.counts() != (lease.RevocationCounts{}) {
			t.Errorf("got %d calls and the queue %+v, want one call and an empty queue", calls, s.counts())
		}
	})
}

func TestNoticeIsLogged(t *testing.T) {
	p, f := newTestReplica(t), &fake{}
	f.do = func(_ context.Context, l *engine.Lease) error {
		l.Notices = append(l.Notices, "the user stays")
		return nil
	}
	var logged []any
	log := func(_ string, args ...any) { logged = args }
	w := New(Config{Engines: map[string]engine.LeaseEngine{"fake": f}, Now: p.now, Log: log})
	p.enqueue("a/", "x", "")
	var r fsm.LeaseRevocation
	p.View(func(m *fsm.Machine) { r, _ = m.Leases().Revocation("a/x") })
	want := []any{"lease", "a/x", "notice", "the user stays"}
	if err := w.revoke(t.Context(), p, &r); err != nil || !slices.Equal(logged, want) {
		t.Errorf("got %v and the log fields %q, want success and %q", err, logged, want)
	}
}
