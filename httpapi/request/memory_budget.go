package request

import (
	"context"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxReclaimWait is the longest time for which a write that has met a full memory budget waits for
// the memory of dead tokens to be freed. It covers several rounds of recording their deaths.
const maxReclaimWait = time.Second

// Memory returns the memory budget and its usage on the local replica.
func (n *Node) Memory() (s fsm.MemoryStatus) {
	n.cluster().View(func(v fsm.ClusterView) { s = v.Memory() })
	return s
}

// MemoryRefusals returns the number of requests to this node that the memory budget has refused.
func (n *Node) MemoryRefusals() uint64 { return n.memoryRefusals.Load() }

// waitForRoom reports whether the budget has room again after the log entry at index. It waits only
// while memory is about to be freed.
func (n *Node) waitForRoom(ctx context.Context, index uint64) (room bool) {
	ctx, cancel := context.WithTimeout(ctx, maxReclaimWait)
	defer cancel()
	pending := true
	for pending && !room && n.reachesIndex(ctx, index) {
		n.cluster().View(func(v fsm.ClusterView) {
			room = v.Memory().Level() != fsm.MemoryFull
			pending = v.FreesMemorySoon()
			index = v.Index() + 1
		})
	}
	return room
}

// reachesIndex waits for the replica to apply index, and reports whether it does so before ctx ends.
func (n *Node) reachesIndex(ctx context.Context, index uint64) bool {
	return ctx.Err() == nil && n.WaitIndex(ctx, index) == nil
}

// WarnOfLowMemory adds a warning to a response that issues or renews a token or lease, if the
// memory budget is almost used up. Other writes have no body to carry one, and the response to a
// request with an idempotency key must equal its replay.
func (r Responder) WarnOfLowMemory(rs *wire.Response) {
	rq := r.rq
	hasCredential := rs != nil && (rs.Auth != nil || rs.Lease.ID != "")
	if !hasCredential || rq.Idempotency != nil {
		return
	}
	if warning := rq.Node.Memory().Warning(); warning != "" {
		rq.Warnings = append(rq.Warnings, warning)
	}
}
