package limit

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// testWait is a waiting time that never expires in a test.
const testWait = time.Hour

// waitForQueued polls until n requests wait.
func waitForQueued(t *testing.T, a *Concurrency, n int) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for tick := time.NewTicker(time.Millisecond); ; <-tick.C {
		a.mu.Lock()
		got := a.queue.Len()
		a.mu.Unlock()
		if got == n {
			tick.Stop()
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d requests wait, want %d", got, n)
		}
	}
}

// queueRequests queues n requests from remote, in order, and returns their result channels.
func queueRequests(t *testing.T, ctx context.Context, a *Concurrency, remote, name string, order chan<- string, n int) []chan error {
	t.Helper()
	var es []chan error
	for i := range n {
		a.mu.Lock()
		before := a.queue.Len()
		a.mu.Unlock()
		e := make(chan error, 1)
		es = append(es, e)
		go func() {
			err := a.Acquire(ctx, remote)
			if err == nil && order != nil {
				order <- fmt.Sprint(name, i)
			}
			e <- err
		}()
		waitForQueued(t, a, before+1)
	}
	return es
}

func fillSlots(t *testing.T, a *Concurrency) {
	t.Helper()
	for range a.slots {
		if err := a.Acquire(t.Context(), "192.0.2.1:1"); err != nil {
			t.Fatalf("a free slot: %v", err)
		}
	}
}

// checkEmpty checks that no slot is taken and no request is queued.
func checkEmpty(t *testing.T, a *Concurrency) {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running != 0 || a.queue.Len() != 0 {
		t.Errorf("left behind: %d running, %d waiting", a.running, a.queue.Len())
	}
}

// TestClientQueuesTakeTurns checks that clients are served round-robin, regardless of queue length.
func TestClientQueuesTakeTurns(t *testing.T) {
	t.Parallel()
	a := NewConcurrency(1, 100, testWait)
	fillSlots(t, a)
	order := make(chan string, 100)
	queueRequests(t, t.Context(), a, "192.0.2.1:1", "flood", order, 4)
	queueRequests(t, t.Context(), a, "192.0.2.2:1", "one", order, 1)
	queueRequests(t, t.Context(), a, "[2001:db8::1]:1", "six", order, 1)
	queueRequests(t, t.Context(), a, "[2001:db8::2]:1", "same", order, 1) // the same /64 network
	var got []string
	for range 7 {
		a.Release()
		got = append(got, <-order)
	}
	a.Release()
	if want := "flood0 one0 six0 flood1 same0 flood2 flood3"; strings.Join(got, " ") != want {
		t.Errorf("order is %q, want %q", got, want)
	}
	checkEmpty(t, a)
}

// TestQueueCapacityIsShared checks that other clients evict the requests of a client that has
// filled the queue, up to their fair share.
func TestQueueCapacityIsShared(t *testing.T) {
	t.Parallel()
	a := NewConcurrency(1, 6, testWait)
	fillSlots(t, a)
	flood := queueRequests(t, t.Context(), a, "192.0.2.1:1", "flood", nil, 6)
	if err := a.Acquire(t.Context(), "192.0.2.1:2"); err != ErrOverloaded {
		t.Errorf("full queue: %v, want a refusal", err)
	}
	var others []chan error
	for i := range 3 {
		e := make(chan error, 1)
		go func() { e <- a.Acquire(t.Context(), "192.0.2.2:1") }()
		others = append(others, e)
		if err := <-flood[5-i]; err != ErrOverloaded {
			t.Errorf("newest request of the flooding client: %v, want a refusal", err)
		}
	}
	if err := a.Acquire(t.Context(), "192.0.2.2:4"); err != ErrOverloaded {
		t.Errorf("beyond the share: %v, want a refusal", err)
	}
	for range 6 {
		a.Release()
	}
	a.Release()
	for _, e := range append(flood[:3], others...) {
		if err := <-e; err != nil {
			t.Errorf("within the share: %v", err)
		}
	}
	checkEmpty(t, a)
}

// TestWaitingEnds checks that a request leaves the queue on a timeout or a disconnect.
func TestWaitingEnds(t *testing.T) {
	t.Parallel()
	a := NewConcurrency(1, 10, time.Millisecond)
	fillSlots(t, a)
	if err := a.Acquire(t.Context(), "192.0.2.1:1"); err != ErrOverloaded {
		t.Errorf("after the longest wait: %v, want a refusal", err)
	}
	a.wait = testWait
	ctx, cancel := context.WithCancel(t.Context())
	e := queueRequests(t, ctx, a, "192.0.2.1:1", "", nil, 1)[0]
	cancel()
	if err := <-e; err != ErrOverloaded {
		t.Errorf("a client that left: %v, want a refusal", err)
	}
	a.Release()
	checkEmpty(t, a)
}

// TestSlotsUnderLoad checks that concurrent requests never exceed the limit and leak no slot.
func TestSlotsUnderLoad(t *testing.T) {
	t.Parallel()
	a := NewConcurrency(3, 20, 200*time.Microsecond)
	var running, most, admitted, refused atomic.Int64
	var wg sync.WaitGroup
	for i := range 64 {
		wg.Go(func() {
			for range 200 {
				if err := a.Acquire(t.Context(), fmt.Sprintf("192.0.2.%d:1", i%5)); err != nil {
					refused.Add(1)
					continue
				}
				admitted.Add(1)
				n := running.Add(1)
				for m := most.Load(); n > m && !most.CompareAndSwap(m, n); m = most.Load() {
				}
				running.Add(-1)
				a.Release()
			}
		})
	}
	wg.Wait()
	if most.Load() > 3 || admitted.Load() == 0 {
		t.Errorf("%d running at once, want at most 3; %d admitted, %d refused", most.Load(), admitted.Load(), refused.Load())
	}
	checkEmpty(t, a)
}

func TestFreeSlotAllocatesNothing(t *testing.T) {
	a := NewConcurrency(1, 1, testWait)
	ctx := context.Background()
	if n := testing.AllocsPerRun(100, func() {
		if a.Acquire(ctx, "192.0.2.1:1") == nil {
			a.Release()
		}
	}); n != 0 {
		t.Errorf("%v allocations, want none", n)
	}
}
