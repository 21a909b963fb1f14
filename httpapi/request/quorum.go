package request

import (
	"context"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// maxElectionTime is much longer than an election takes.
const maxElectionTime = 5 * time.Second

// LacksQuorum reports whether a node has been without a leader for too long to expect one soon.
func LacksQuorum(st fsm.ClusterStatus) bool {
	return st.Leader.ID == "" && time.Since(st.LeaderSince) > maxElectionTime
}

// TryBarrier is Barrier for a request that is also answered without a quorum. It waits at most
// timeout, and reports whether the barrier was passed.
func (rq *Context) TryBarrier(timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(rq.Ctx, timeout)
	defer cancel()
	if rq.Node.Store.Barrier(ctx) != nil {
		return false
	}
	rq.State.BarrierPassed, rq.State.Staleness = true, -1
	return true
}
