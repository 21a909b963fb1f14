package cluster

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// HandleCaptures sets the function that observes this node for the debug bundle of another member.
func (n *Node) HandleCaptures(capture func(ctx context.Context, order []byte) ([]byte, error)) {
	n.details.capture.Store(&capture)
}

// CaptureAt passes an order to the function of another member, and returns its answer. It needs no quorum.
func (n *Node) CaptureAt(ctx context.Context, member fsm.Server, order []byte) ([]byte, error) {
	server := raft.Server{ID: raft.ServerID(member.ID), Address: raft.ServerAddress(member.Address)}
	return n.callMember(ctx, server, rpc.CallCapture, order)
}

func (n *Node) serveCapture(ctx context.Context, order []byte) ([]byte, error) {
	capture := n.details.capture.Load()
	if from := rpc.CallerOf(ctx); capture == nil || from != "" && !n.raft.HasServer(from) {
		return nil, rpc.RefusedError("this node is starting, or the caller is not a member of the cluster")
	}
	return (*capture)(ctx, order)
}
