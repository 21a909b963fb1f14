package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/phase"
	"github.com/tokengrove/grove/internal/slowlog"
)

// SetTracer makes the node add the spans of its commits to the traced requests of all nodes.
func (n *Node) SetTracer(t phase.Tracer) { n.forwarder.SetTracer(t) }

// ShareSlowRequests lets the other members read the slow requests of this node's API.
func (n *Node) ShareSlowRequests(l *slowlog.Log) { n.slowLog.Store(l) }

// slowRequestsAnswer is the answer to rpc.CallSlowRequests, whose argument is a slowlog.Query.
type slowRequestsAnswer struct {
	slowlog.Selection
	Disk time.Duration `json:"disk"`
}

// SlowRequests asks this node and all members at once, until ctx ends. It needs no quorum. confirmed tells
// whether the client's token was checked after a Barrier.
func (n *Node) SlowRequests(ctx context.Context, confirmed bool, q slowlog.Query) (slowlog.Selection, []slowlog.Node) {
	st := n.Status()
	servers := st.Servers
	if st.IsRemoved() {
		servers = append(servers, fsm.Server{ID: st.NodeID})
	}
	parts, nodes := make([]slowlog.Selection, len(servers)), make([]slowlog.Node, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() { parts[i], nodes[i] = n.fetchSlowRequests(ctx, s, confirmed, q) })
	}
	calls.Wait()
	return q.Merge(parts...), nodes
}

func (n *Node) fetchSlowRequests(
	ctx context.Context, s fsm.Server, confirmed bool, q slowlog.Query,
) (slowlog.Selection, slowlog.Node) {
	node, answer := slowlog.Node{ID: s.ID}, slowRequestsAnswer{}
	message, err := json.Marshal(q)
	if err == nil {
		message, err = n.observeMember(ctx, s, rpc.CallSlowRequests, confirmed, message)
	}
	if err == nil {
		err = json.Unmarshal(message, &answer)
	}
	switch {
	case errors.Is(err, rpc.UnknownCall(rpc.CallSlowRequests)):
		node.Error = "its release keeps no slow requests"
	case err != nil:
		node.Error = err.Error()
	case s.ID != n.raft.ID():
		// This call is small, and finds the connection open. A failure shows how long it has waited.
		asked := time.Now()
		_, _ = n.peers.rpc.Call(ctx, raftServerOf(s), rpc.CallTerm, nil)
		node.RoundTripMillis = millis(time.Since(asked))
	}
	node.DiskMillis = millis(answer.Disk)
	return answer.Selection, node
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func (n *Node) serveSlowRequests(ctx context.Context, arg []byte) ([]byte, error) {
	kept := n.slowLog.Load()
	if kept == nil {
		return nil, errStarting
	}
	arg, err := n.admitObserver(ctx, arg)
	if err != nil {
		return nil, err
	}
	var q slowlog.Query
	if err := json.Unmarshal(arg, &q); err != nil {
		return nil, rpc.RefusedError("malformed query for slow requests")
	}
	return json.Marshal(slowRequestsAnswer{kept.Select(q), n.SyncLatency()})
}
