package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

// Debug bundles and lists of slow requests need no quorum, so the node that gathers them may have judged its client's
// token by an old state. The first byte of its calls therefore tells whether it has passed a Barrier. If not, only
// members that cannot pass one either will answer. A lagging node thus shows a revoked token nothing of a cluster that
// works.
const (
	tokenUnconfirmed byte = 0
	tokenConfirmed   byte = 1

	// quorumProbeTimeout equals the time for which the gathering node has tried its own Barrier.
	quorumProbeTimeout = 2 * time.Second
)

const (
	errStarting         = rpc.RefusedError("this node is starting")
	errObserverIsBehind = rpc.RefusedError("it has a quorum, which the node that you asked could not reach in time " +
		"to confirm your token; ask it directly")
)

// observeMember makes a call whose answer shows the requests of a member, which may be this node.
func (n *Node) observeMember(ctx context.Context, member fsm.Server, kind byte, confirmed bool, arg []byte) ([]byte, error) {
	mark := tokenUnconfirmed
	if confirmed || member.ID == n.raft.ID() {
		mark = tokenConfirmed
	}
	return n.callMember(ctx, raftServerOf(member), kind, append([]byte{mark}, arg...))
}

func raftServerOf(s fsm.Server) raft.Server {
	return raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)}
}

// admitObserver checks a call of observeMember, and returns its argument.
func (n *Node) admitObserver(ctx context.Context, message []byte) (arg []byte, err error) {
	if from := rpc.CallerOf(ctx); len(message) == 0 || from != "" && !n.raft.HasServer(from) {
		return nil, rpc.RefusedError("the caller is not a member of the cluster")
	}
	if message[0] != tokenConfirmed && n.reachesQuorum(ctx) {
		return nil, errObserverIsBehind
	}
	return message[1:], nil
}

func (n *Node) reachesQuorum(ctx context.Context) bool {
	if st := n.Status(); st.LacksLeader(time.Now()) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, quorumProbeTimeout)
	defer cancel()
	return n.Barrier(ctx) == nil
}
