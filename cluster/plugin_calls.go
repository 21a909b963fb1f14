package cluster

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// pluginCallReceiver passes the calls of other members to this node's plugins. Each handler is nil until it is set.
type pluginCallReceiver struct {
	mounts, databases atomic.Pointer[rpc.Handler]
	drain             atomic.Pointer[backup.DrainFunc]
}

// SetPluginHost sets the function that answers CallPluginHost of the other members.
func (n *Node) SetPluginHost(serve func(ctx context.Context, message []byte) ([]byte, error)) {
	n.plugins.mounts.Store(new(rpc.Handler(serve)))
}

// SetDatabasePluginHost sets the function that answers CallDatabasePlugin of the other members.
func (n *Node) SetDatabasePluginHost(serve func(ctx context.Context, message []byte) ([]byte, error)) {
	n.plugins.databases.Store(new(rpc.Handler(serve)))
}

// SetPluginDrain sets the function that lets the plugins finish their calls before a restore.
func (n *Node) SetPluginDrain(drain backup.DrainFunc) { n.plugins.drain.Store(&drain) }

func (n *Node) drainPlugins(ctx context.Context) (cut []string, reopen func(), err error) {
	if drain := n.plugins.drain.Load(); drain != nil {
		return (*drain)(ctx)
	}
	return nil, func() {}, nil
}

// servePluginCalls refuses a removed node on followers too, because its certificate stays valid for weeks.
func (n *Node) servePluginCalls(handler *atomic.Pointer[rpc.Handler]) rpc.Handler {
	return func(ctx context.Context, message []byte) ([]byte, error) {
		serve := handler.Load()
		if serve == nil || !n.raft.HasServer(rpc.CallerOf(ctx)) {
			return nil, rpc.RefusedError("this node is starting, or the caller is not a member of the cluster")
		}
		return (*serve)(ctx, message)
	}
}

// PeerIDs returns the other members, in the order of Raft's configuration.
func (n *Node) PeerIDs() (ids []string) {
	if r := n.raft.Get(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if string(s.ID) != n.ID() {
				ids = append(ids, string(s.ID))
			}
		}
	}
	return ids
}

// IsVoter reports whether this node has a vote in Raft's latest configuration.
func (n *Node) IsVoter() bool {
	r := n.raft.Get()
	if r == nil {
		return false
	}
	self, found := localraft.FindServer(r, raft.ServerID(n.ID()))
	return found && self.Suffrage == raft.Voter
}

// CallPluginHost sends a message to the host of another member's plugins, at most once. An error with the code
// fsm.Unavailable guarantees that the host has not got it.
func (n *Node) CallPluginHost(ctx context.Context, node string, message []byte) ([]byte, error) {
	return n.callPlugins(ctx, node, rpc.CallPlugin, message)
}

// CallDatabasePlugin is CallPluginHost for a database plugin that this node lacks.
func (n *Node) CallDatabasePlugin(ctx context.Context, node string, message []byte) ([]byte, error) {
	return n.callPlugins(ctx, node, rpc.CallDatabasePlugin, message)
}

func (n *Node) callPlugins(ctx context.Context, node string, kind byte, message []byte) ([]byte, error) {
	member := raft.Server{ID: raft.ServerID(node), Address: n.raft.ConfiguredAddress(raft.ServerID(node))}
	if member.Address == "" {
		return nil, fsm.Errorf(fsm.Unavailable, "it is not a member of the cluster")
	}
	out, err := n.peers.rpc.Call(ctx, member, kind, message)
	if rpc.NotApplied(err) {
		return nil, fsm.Errorf(fsm.Unavailable, "%v", err)
	} else if err != nil {
		return nil, fmt.Errorf("no answer: %w", err)
	}
	return out, nil
}
