package cluster

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// pluginCallReceiver passes the calls of other members to the host of this node's plugins.
type pluginCallReceiver struct {
	serve atomic.Pointer[rpc.Handler] // nil until the host has started
}

// SetPluginHost sets the function that answers CallPluginHost of the other members.
func (n *Node) SetPluginHost(serve func(ctx context.Context, message []byte) ([]byte, error)) {
	n.plugins.serve.Store(new(rpc.Handler(serve)))
}

// servePluginCall refuses a removed node on followers too, because its certificate stays valid for weeks.
func (n *Node) servePluginCall(ctx context.Context, message []byte) ([]byte, error) {
	serve := n.plugins.serve.Load()
	if serve == nil || !n.raft.HasServer(rpc.CallerOf(ctx)) {
		return nil, rpc.RefusedError("this node is starting, or the caller is not a member of the cluster")
	}
	return (*serve)(ctx, message)
}

// CallPluginHost sends a message to the host of another member's plugins, at most once. An error with the code
// fsm.Unavailable guarantees that the host has not got it.
func (n *Node) CallPluginHost(ctx context.Context, node string, message []byte) ([]byte, error) {
	member := raft.Server{ID: raft.ServerID(node), Address: n.raft.ConfiguredAddress(raft.ServerID(node))}
	if member.Address == "" {
		return nil, fsm.Errorf(fsm.Unavailable, "it is not a member of the cluster")
	}
	out, err := n.peers.rpc.Call(ctx, member, rpc.CallPlugin, message)
	if rpc.NotApplied(err) {
		return nil, fsm.Errorf(fsm.Unavailable, "%v", err)
	} else if err != nil {
		return nil, fmt.Errorf("no answer: %w", err)
	}
	return out, nil
}
