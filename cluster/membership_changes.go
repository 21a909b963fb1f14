package cluster

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// RemovePeer removes a node from the cluster. It works on any member. The removed node keeps its
// data and refuses requests. An unknown ID is Invalid, and so is a removal after which no majority
// of the voters would answer.
func (n *Node) RemovePeer(ctx context.Context, id string) error {
	return n.changePeer(ctx, rpc.CallRemove, id)
}

// PromotePeer lets the autopilot give a non-voter a vote once it has caught up. It works on any member.
func (n *Node) PromotePeer(ctx context.Context, id string) error {
	return n.changePeer(ctx, rpc.CallPromote, id)
}

// DemotePeer makes a node a non-voter until PromotePeer is called. It works on any member.
func (n *Node) DemotePeer(ctx context.Context, id string) error {
	return n.changePeer(ctx, rpc.CallDemote, id)
}

// changePeer makes a call about a member to the leader.
func (n *Node) changePeer(ctx context.Context, kind byte, id string) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if !n.raft.HasServer(id) {
		return fsm.Errorf(fsm.Invalid, "no node %q in the raft configuration", id)
	}
	_, err := n.leader.Call(ctx, kind, []byte(id))
	return err
}

// leaveTimeout bounds Leave.
const leaveTimeout = 10 * time.Second

// Leave asks the leader to remove this node from the configuration. The leader refuses if too few
// voters would remain or answer. The node needs an empty data directory to join again.
func (n *Node) Leave(ctx context.Context) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if n.joiner.votes.superseded.Load() {
		return fsm.Errorf(fsm.Invalid, "%v, and its successor stays a member", ErrSuperseded)
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err := n.leader.Call(ctx, rpc.CallLeave, []byte(n.raft.ID()))
	return err
}
