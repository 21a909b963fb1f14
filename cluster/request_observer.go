package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/slowlog"
)

// Debug bundles and lists of slow requests need no quorum, so the node that gathers them may have
// checked its client's token against an old state. The first byte of each call therefore tells
// whether the gathering node has passed a Barrier. If it has not, a member answers only if that
// member cannot pass a Barrier either. A client with a revoked token thus cannot use a lagging node
// to read the requests of a working cluster.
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

// requestObserver shows the requests that the members serve: their slow requests, and their captures
// for a debug bundle.
type requestObserver struct {
	peers       *peernet.Network
	status      func() fsm.ClusterStatus
	syncLatency func() time.Duration
	barrier     func(context.Context) error

	slowLog atomic.Pointer[slowlog.Log]                                   // nil until the API shares it
	capture atomic.Pointer[func(context.Context, []byte) ([]byte, error)] // nil until HandleCaptures
}

// observeMember asks a member, which may be this node, for its slow requests or for a capture. It
// puts tokenConfirmed or tokenUnconfirmed in front of arg.
func (o *requestObserver) observeMember(
	ctx context.Context, member fsm.Server, kind byte, confirmed bool, arg []byte,
) ([]byte, error) {
	mark := tokenUnconfirmed
	if confirmed || member.ID == o.peers.Raft.ID() {
		mark = tokenConfirmed
	}
	return o.peers.CallMember(ctx, raftServerOf(member), kind, append([]byte{mark}, arg...))
}

func raftServerOf(s fsm.Server) raft.Server {
	return raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)}
}

// admitObserver checks a call of observeMember, and returns its argument.
func (o *requestObserver) admitObserver(ctx context.Context, message []byte) (arg []byte, err error) {
	if len(message) == 0 || o.peers.CalledByNonMember(ctx) {
		return nil, rpc.RefusedError("the caller is not a member of the cluster")
	}
	if message[0] != tokenConfirmed && o.reachesQuorum(ctx) {
		return nil, errObserverIsBehind
	}
	return message[1:], nil
}

func (o *requestObserver) reachesQuorum(ctx context.Context) bool {
	if st := o.status(); st.LacksLeader(time.Now()) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, quorumProbeTimeout)
	defer cancel()
	return o.barrier(ctx) == nil
}

// HandleCaptures sets the function that captures this node's part of a debug bundle for another
// member. order holds the encoded parameters of the capture.
func (o *requestObserver) HandleCaptures(capture func(ctx context.Context, order []byte) ([]byte, error)) {
	o.capture.Store(&capture)
}

// CaptureAt passes order to the function that another member has set with HandleCaptures, and
// returns the answer. It needs no quorum. confirmed tells whether the client's token was checked
// after a Barrier.
func (o *requestObserver) CaptureAt(ctx context.Context, member fsm.Server, confirmed bool, order []byte) ([]byte, error) {
	return o.observeMember(ctx, member, rpc.CallCapture, confirmed, order)
}

func (o *requestObserver) serveCapture(ctx context.Context, arg []byte) ([]byte, error) {
	capture := o.capture.Load()
	if capture == nil {
		return nil, errStarting
	}
	order, err := o.admitObserver(ctx, arg)
	if err != nil {
		return nil, err
	}
	return (*capture)(ctx, order)
}
