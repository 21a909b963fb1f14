package replica

import (
	"context"
	"sync"
	"sync/atomic"
)

// waiter waits until index is applied.
type waiter struct {
	index uint64
	done  chan struct{}
}

// appliedIndex is the last applied index and the goroutines that wait for it to advance.
type appliedIndex struct {
	index  atomic.Uint64
	signal chan struct{} // see Replica.AppliedSignal
	// catchUp is a committed index that was more than maxLag ahead when it became known.
	catchUp atomic.Uint64

	mu         sync.Mutex
	waiters    []waiter
	onProgress func() // see Replica.SetOnProgress; may be nil
}

func (a *appliedIndex) reportProgress() {
	if a.onProgress != nil {
		a.onProgress()
	}
}

func (a *appliedIndex) advance(index uint64) {
	a.mu.Lock()
	index = max(index, a.index.Load())
	a.index.Store(index)
	keep := a.waiters[:0]
	for _, w := range a.waiters {
		if w.index <= index {
			close(w.done)
		} else {
			keep = append(keep, w)
		}
	}
	a.waiters = keep
	a.mu.Unlock()
	a.reportProgress()
	select {
	case a.signal <- struct{}{}:
	default:
	}
}

// wait returns when index is applied.
func (a *appliedIndex) wait(ctx context.Context, index uint64) error {
	if a.index.Load() >= index {
		return nil
	}
	w := waiter{index: index, done: make(chan struct{})}
	a.mu.Lock()
	if a.index.Load() >= index {
		a.mu.Unlock()
		return nil
	}
	a.waiters = append(a.waiters, w)
	a.mu.Unlock()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		a.removeWaiter(w.done)
		return ctx.Err()
	}
}

func (a *appliedIndex) removeWaiter(done chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, w := range a.waiters {
		if w.done == done {
			a.waiters = append(a.waiters[:i], a.waiters[i+1:]...)
			return
		}
	}
}

// Applied returns the last index that is visible to reads.
func (r *Replica) Applied() uint64 { return r.applied.index.Load() }

// maxLag is the number of committed entries that a healthy replica may lack. It equals the default
// of the autopilot's max_trailing_logs.
const maxLag = 1000

// NoteCommitted tells the replica the leader's commit index. Raft itself tells a follower only the
// part that the follower has received.
func (r *Replica) NoteCommitted(index uint64) {
	if index > r.Applied()+maxLag {
		r.applied.catchUp.Store(index)
	}
}

// Lagging reports whether the replica was found far behind the leader and has not caught up.
func (r *Replica) Lagging() bool { return r.Applied() < r.applied.catchUp.Load() }

// AppliedSignal returns a channel that wakes one receiver after entries were applied.
func (r *Replica) AppliedSignal() <-chan struct{} { return r.applied.signal }

// SetOnProgress sets a function to call before and after committed entries are applied. The call
// before lets the leader send its commit index early, so followers apply a slow entry in parallel.
// SetOnProgress must be called before Raft starts.
func (r *Replica) SetOnProgress(f func()) { r.applied.onProgress = f }

// WaitForIndex returns when index is applied or ctx ends.
func (r *Replica) WaitForIndex(ctx context.Context, index uint64) error {
	return r.applied.wait(ctx, index)
}
