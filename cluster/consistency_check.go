package cluster

import (
	"context"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// CheckReplicas compares the replicas and verifies their invariants. It works on any member, and
// takes seconds for a large state.
func (n *Node) CheckReplicas(ctx context.Context) (fsm.CheckReport, error) {
	return queryLeader[fsm.CheckReport](ctx, n.leader, rpc.CallCheckAll, nil)
}

// LastCheck returns the result of the leader's last comparison of the replicas.
func (n *Node) LastCheck(ctx context.Context) (fsm.CheckReport, error) {
	return queryLeader[fsm.CheckReport](ctx, n.leader, rpc.CallCheckAll, []byte("last"))
}
