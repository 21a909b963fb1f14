package cluster

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// RemovePeer removes a node from the cluster. It works on any member. The removed node keeps its
// data and refuses requests. An unknown ID is Invalid.
func (n *Node) RemovePeer(ctx context.Context, id string) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	if !n.raft.HasServer(id) {
		return fsm.Errorf(fsm.Invalid, "no node %q in the raft configuration", id)
	}
	_, err := n.leader.Call(ctx, rpc.CallRemove, []byte(id))
	return err
}

// leaveTimeout bounds Leave.
const leaveTimeout = 10 * time.Second

// Leave asks the leader to remove this node from the configuration. The leader refuses if too few
// voters would remain. The node needs an empty data directory to join again.
func (n *Node) Leave(ctx context.Context) error {
	if n.raft.Get() == nil {
		return localraft.NoClusterError()
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err := n.leader.Call(ctx, rpc.CallLeave, []byte(n.raft.ID()))
	return err
}

// AutopilotStatus returns the leader's view of the members' health. It works on any member.
func (n *Node) AutopilotStatus(ctx context.Context) (fsm.AutopilotStatus, error) {
	st, err := queryLeader[fsm.AutopilotStatus](ctx, n.leader, rpc.CallAutopilot, nil)
	// A leader of an earlier release does not pass on the cluster versions that the servers support.
	for i := range st.Servers {
		if s := &st.Servers[i]; s.MaxClusterVersion == nil && s.Healthy {
			if in, err := n.peers.info.Fetch(ctx, s.ID, s.Address); err == nil {
				s.MaxClusterVersion = &in.ClusterVersion
			}
		}
	}
	return st, err
}
