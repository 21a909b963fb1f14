package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// RemovePeer removes a node from the cluster. It works on any member. The removed node keeps its
// data and refuses requests. A node that was cleaned up can no longer return. An unknown ID is Invalid,
// and so is a removal after which no majority of the voters would answer.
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
	if !n.raft.HasServer(id) && !(kind == rpc.CallRemove && n.recordOf(id).CleanedUp) {
		return fsm.Errorf(fsm.Invalid, "no node %q in the raft configuration", id)
	}
	return n.requestChange(ctx, kind, id)
}

// changeAttempts is how often a change of the members is sent while its outcome stays unknown.
const changeAttempts = 5

// requestChange sends a change of the members to the leader. Every change names the state that it wants, so
// it is repeated if the leader or its response is lost. A failure after such a loss proves nothing about
// the earlier attempt, and the outcome stays unknown.
func (n *Node) requestChange(ctx context.Context, kind byte, id string) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.TimeoutOf(kind))
	defer cancel()
	var unknown error
	for range changeAttempts {
		_, err := n.leader.Call(ctx, kind, []byte(id))
		var failure *fsm.Error
		switch {
		case errors.As(err, &failure) && failure.Code == fsm.OutcomeUnknown:
			unknown = err
		case err != nil && unknown != nil:
			return fsm.Errorf(fsm.OutcomeUnknown, "%v. A further attempt has failed: %v", unknown, err)
		default:
			return err
		}
	}
	return unknown
}

// serveRemove also answers a node that asks for its own removal and is no member any more, because it may
// have lost the first response.
func (n *Node) serveRemove(ctx context.Context, id []byte) ([]byte, error) {
	if rpc.CallerOf(ctx) == string(id) && !n.raft.HasServer(string(id)) {
		return n.members.ServeLeave(ctx, id)
	}
	return n.raft.RequireMember(n.members.ServeRemove)(ctx, id)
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
	return n.requestChange(ctx, rpc.CallLeave, n.raft.ID())
}
