// Package peernet bundles a node's links to the other members: its credentials, the cluster port,
// calls, reports, gossip and name lookups.
//
// Contract: a Network addresses the members of Raft's latest configuration. It changes no membership,
// and starts no goroutine.
package peernet

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/gossip"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/internal/hostname"
)

// Network holds the components that connect a node to the other members. The node sets all fields
// before it starts a goroutine that uses them.
type Network struct {
	Raft   *localraft.Handle // lists the members
	TLS    *peertls.Store
	Port   *peertls.Port
	RPC    *rpc.Transport
	Info   *nodeinfo.Client
	Gossip *gossip.Pool
	Names  hostname.Cache
}

// Close ends all connections on the cluster port.
func (p *Network) Close() {
	p.Port.Close() // first, so that no later close blocks on sending a TLS alert
	p.RPC.Close()
}

// CalledByNonMember reports whether the call of ctx comes from a node outside Raft's configuration.
// A call of this node to itself has no caller.
func (p *Network) CalledByNonMember(ctx context.Context) bool {
	from := rpc.CallerOf(ctx)
	return from != "" && !p.Raft.HasServer(from)
}

// CallMember makes a call to a member, which may be this node.
func (p *Network) CallMember(ctx context.Context, member raft.Server, kind byte, arg []byte) ([]byte, error) {
	if string(member.ID) == p.Raft.ID() {
		return p.RPC.CallLocal(ctx, kind, arg)
	}
	return p.RPC.Call(ctx, member, kind, arg)
}

// ErrAllRefused means that every other member has refused.
var ErrAllRefused = errors.New("all other members refused")

// CallUntilSuccess calls the other members in turn and returns the first successful result.
func (p *Network) CallUntilSuccess(ctx context.Context, kind byte, arg []byte) ([]byte, error) {
	lastErr := ErrAllRefused
	for _, sv := range p.Raft.Servers() {
		if string(sv.ID) == p.Raft.ID() {
			continue
		}
		out, err := p.RPC.Call(ctx, sv, kind, arg)
		var refused rpc.RefusedError
		switch {
		case err == nil:
			return out, nil
		case !errors.As(err, &refused):
			lastErr = fmt.Errorf("asking %s: %w", sv.ID, err)
		}
	}
	return nil, lastErr
}

// IsTimeout reports whether a call has failed because its answer was late.
func IsTimeout(err error) bool {
	var e net.Error // context.DeadlineExceeded is one, too
	return errors.As(err, &e) && e.Timeout()
}
