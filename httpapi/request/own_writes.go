package request

import (
	"context"
	"sync/atomic"
	"time"
)

// A follower learns the result of a write before it has applied the entry, so the client's next write
// can read a state that lacks the first one. Apply detects the outdated state if it changes the
// effect of the second write, but not if it only changes a warning. A write therefore waits until the
// local replica has the writes that its node has answered. The wait needs no message to another node,
// but would slow down a stream of frequent writes (Operation.Frequent), so frequent writes do not
// wait for each other.

// ownWritePatience bounds how long after the result of a write other requests wait for the replica to
// apply it. The bound is needed because a follower whose disk hangs still forwards writes.
const ownWritePatience = 2 * time.Second

// changeWaiter is implemented by a Store whose replica follows the log by itself.
type changeWaiter interface {
	// WaitForChange returns when the replica has applied an entry after index, or ctx ends.
	WaitForChange(ctx context.Context, index uint64)
}

// ownWrites holds the latest write that this node has answered, and the latest one that was not a
// frequent write.
type ownWrites struct {
	all, rare atomic.Pointer[ownWrite]
}

type ownWrite struct {
	index    uint64
	answered time.Time
}

// note records that a command is in the log at index. rare is false for a frequent write.
func (w *ownWrites) note(index uint64, rare bool) {
	raiseTo(&w.all, index)
	if rare {
		raiseTo(&w.rare, index)
	}
}

func raiseTo(latest *atomic.Pointer[ownWrite], index uint64) {
	for old := latest.Load(); index > 0 && (old == nil || old.index < index); old = latest.Load() {
		latest.CompareAndSwap(old, &ownWrite{index, time.Now()})
	}
}

// AwaitOwnWrites is called before a write. It waits until the replica has the writes that this node
// has answered, except that a frequent write does not wait for other frequent writes. If the replica
// is stuck, the request continues after at most ownWritePatience.
func (rq *Context) AwaitOwnWrites(frequent bool) {
	w := rq.Node.ownWrites.rare.Load()
	rq.rareWrite = !frequent
	if rq.rareWrite {
		w = rq.Node.ownWrites.all.Load()
	}
	if w == nil || time.Since(w.answered) >= ownWritePatience {
		return
	}
	if store := rq.Node.store.changes; store != nil {
		ctx, cancel := context.WithDeadline(rq.Ctx, w.answered.Add(ownWritePatience))
		defer cancel()
		store.WaitForChange(ctx, w.index-1)
	}
}
