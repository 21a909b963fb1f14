package request

import (
	"context"
	"time"
)

// TryBarrier is Barrier for a request that is also answered without a quorum. It waits at most
// timeout, and reports whether the barrier was passed.
func (rq *Context) TryBarrier(timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(rq.Ctx, timeout)
	defer cancel()
	if rq.Node.Barrier(ctx) != nil {
		return false
	}
	rq.State.BarrierPassed, rq.State.Staleness, rq.State.Local = true, -1, false
	return true
}
