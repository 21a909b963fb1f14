package request

import (
	"context"
	"time"

	"github.com/tokengrove/grove/fsm"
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

// RequireReplayedLog is RequireBarrier at a node that has not caught up since its start. Its replica is that of the last
// snapshot, and still has the tokens that were revoked since. A second cluster has a current replica, although it reports
// no age.
func (rq *Context) RequireReplayedLog(st fsm.ClusterStatus) error {
	if st.StateAge != fsm.UnknownAge || st.Fault.Cause == fsm.CauseSecondCluster {
		return nil
	}
	return rq.RequireBarrier()
}
