package cluster

import (
	"context"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// HandleCaptures sets the function that observes this node for the debug bundle of another member.
func (n *Node) HandleCaptures(capture func(ctx context.Context, order []byte) ([]byte, error)) {
	n.details.capture.Store(&capture)
}

// CaptureAt passes an order to the function of another member, and returns its answer. It needs no quorum. confirmed
// tells whether the client's token was checked after a Barrier.
func (n *Node) CaptureAt(ctx context.Context, member fsm.Server, confirmed bool, order []byte) ([]byte, error) {
	return n.observeMember(ctx, member, rpc.CallCapture, confirmed, order)
}

func (n *Node) serveCapture(ctx context.Context, arg []byte) ([]byte, error) {
	capture := n.details.capture.Load()
	if capture == nil {
		return nil, errStarting
	}
	order, err := n.admitObserver(ctx, arg)
	if err != nil {
		return nil, err
	}
	return (*capture)(ctx, order)
}
