package cluster

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// pluginRelay carries calls between the plugin hosts of the members.
type pluginRelay struct {
	peers *peernet.Network

	// Each of these is nil until the server has set it.
	mounts, databases atomic.Pointer[rpc.Handler]
	drain             atomic.Pointer[backup.DrainFunc]
}

// SetPluginHost sets the function that answers CallPluginHost of the other members.
func (p *pluginRelay) SetPluginHost(serve func(ctx context.Context, message []byte) ([]byte, error)) {
	p.mounts.Store(new(rpc.Handler(serve)))
}

// SetDatabasePluginHost sets the function that answers CallDatabasePlugin of the other members.
func (p *pluginRelay) SetDatabasePluginHost(serve func(ctx context.Context, message []byte) ([]byte, error)) {
	p.databases.Store(new(rpc.Handler(serve)))
}

// SetPluginDrain sets the function that lets the plugins finish their calls before a restore.
func (p *pluginRelay) SetPluginDrain(drain backup.DrainFunc) { p.drain.Store(&drain) }

func (p *pluginRelay) drainPlugins(ctx context.Context) (cut []string, reopen func(), err error) {
	if drain := p.drain.Load(); drain != nil {
		return (*drain)(ctx)
	}
	return nil, func() {}, nil
}

// servePluginCalls returns an RPC handler that passes the calls of members to handler. Unlike
// localraft.Handle.RequireMember, it refuses other callers on followers too. The check is needed
// because a removed node's certificate stays valid as long as its CA.
func (p *pluginRelay) servePluginCalls(handler *atomic.Pointer[rpc.Handler]) rpc.Handler {
	return func(ctx context.Context, message []byte) ([]byte, error) {
		serve := handler.Load()
		if serve == nil || !p.peers.Raft.HasServer(rpc.CallerOf(ctx)) {
			return nil, rpc.RefusedError("this node is starting, or the caller is not a member of the cluster")
		}
		return (*serve)(ctx, message)
	}
}

// CallPluginHost sends a message to the host of another member's plugins, at most once. An error
// with the code fsm.Unavailable guarantees that the host has not received the message.
func (p *pluginRelay) CallPluginHost(ctx context.Context, node string, message []byte) ([]byte, error) {
	return p.callPlugins(ctx, node, rpc.CallPlugin, message)
}

// CallDatabasePlugin is CallPluginHost for a database plugin that this node lacks.
func (p *pluginRelay) CallDatabasePlugin(ctx context.Context, node string, message []byte) ([]byte, error) {
	return p.callPlugins(ctx, node, rpc.CallDatabasePlugin, message)
}

func (p *pluginRelay) callPlugins(ctx context.Context, node string, kind byte, message []byte) ([]byte, error) {
	member := raft.Server{ID: raft.ServerID(node), Address: p.peers.Raft.ConfiguredAddress(raft.ServerID(node))}
	if member.Address == "" {
		return nil, fsm.Errorf(fsm.Unavailable, "it is not a member of the cluster")
	}
	out, err := p.peers.RPC.Call(ctx, member, kind, message)
	if rpc.NotApplied(err) {
		return nil, fsm.Errorf(fsm.Unavailable, "%v", err)
	}
	if err != nil {
		return nil, fmt.Errorf("no answer: %w", err)
	}
	return out, nil
}
