// Package task has the concurrency helpers of a node: a group that owns its goroutines, a
// semaphore, and a coalescer for requests.
package task

import (
	"context"
	"sync"
	"time"
)

// Group owns the goroutines of a node.
type Group struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex
	stopped bool
	wg      sync.WaitGroup
}

// NewGroup returns an empty group.
func NewGroup() *Group {
	g := new(Group)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Context returns a context that Stop cancels.
func (g *Group) Context() context.Context { return g.ctx }

// Done returns a channel that Stop closes.
func (g *Group) Done() <-chan struct{} { return g.ctx.Done() }

// Go runs f on a new goroutine. After Stop it does nothing and returns false.
func (g *Group) Go(f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return false
	}
	g.wg.Go(f)
	return true
}

// Stop refuses new goroutines and cancels the context. It reports whether this was the first call.
func (g *Group) Stop() bool {
	g.mu.Lock()
	first := !g.stopped
	g.stopped = true
	g.mu.Unlock()
	g.cancel()
	return first
}

// Wait returns when all goroutines have ended.
func (g *Group) Wait() { g.wg.Wait() }

// Sleep waits for d or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// UntilTick returns the time until the clock is next a multiple of interval. Periodic tasks that
// wait this way wake the process together, which costs much less CPU time than a wake-up for each.
func UntilTick(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(interval).Add(interval).Sub(now)
}

// Tick returns a channel that receives after UntilTick(interval).
func Tick(interval time.Duration) <-chan time.Time { return time.After(UntilTick(interval)) }

// Semaphore limits concurrency to its capacity.
type Semaphore chan struct{}

// TryAcquire takes a slot if one is free, and reports whether it did.
func (s Semaphore) TryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

// Release frees a slot.
func (s Semaphore) Release() { <-s }
