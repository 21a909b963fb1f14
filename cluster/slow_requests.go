package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/slowlog"
)

// ShareSlowRequests lets the other members read the slow requests of this node's API.
func (o *requestObserver) ShareSlowRequests(l *slowlog.Log) { o.slowLog.Store(l) }

// slowRequestsAnswer is the answer to rpc.CallSlowRequests, whose argument is a slowlog.Query.
type slowRequestsAnswer struct {
	slowlog.Selection
	Disk time.Duration `json:"disk"`
}

// SlowRequests collects the slow requests that match q from this node and all other members. It
// asks them concurrently, waits until ctx ends at most, and needs no quorum. confirmed tells
// whether the client's token was checked after a Barrier.
func (o *requestObserver) SlowRequests(
	ctx context.Context, confirmed bool, q slowlog.Query,
) (slowlog.Selection, []slowlog.Node) {
	st := o.status()
	servers := st.Servers
	if st.IsRemoved() {
		servers = append(servers, fsm.Server{ID: st.NodeID})
	}
	parts, nodes := make([]slowlog.Selection, len(servers)), make([]slowlog.Node, len(servers))
	var calls sync.WaitGroup
	for i, s := range servers {
		calls.Go(func() { parts[i], nodes[i] = o.fetchSlowRequests(ctx, s, confirmed, q) })
	}
	calls.Wait()
	return q.Merge(parts...), nodes
}

func (o *requestObserver) fetchSlowRequests(
	ctx context.Context, s fsm.Server, confirmed bool, q slowlog.Query,
) (slowlog.Selection, slowlog.Node) {
	node, answer := slowlog.Node{ID: s.ID}, slowRequestsAnswer{}
	message, err := json.Marshal(q)
	if err == nil {
		message, err = o.observeMember(ctx, s, rpc.CallSlowRequests, confirmed, message)
	}
	if err == nil {
		err = json.Unmarshal(message, &answer)
	}
	switch {
	case errors.Is(err, rpc.UnknownCall(rpc.CallSlowRequests)):
		node.Error = "its release keeps no slow requests"
	case err != nil:
		node.Error = err.Error()
	case s.ID != o.peers.Raft.ID():
		// Measure the round trip with a small call on the connection, which is open by now. If the
		// call fails, the time until the failure is reported instead.
		asked := time.Now()
		_, _ = o.peers.RPC.Call(ctx, raftServerOf(s), rpc.CallTerm, nil)
		node.RoundTripMillis = millis(time.Since(asked))
	}
	node.DiskMillis = millis(answer.Disk)
	return answer.Selection, node
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func (o *requestObserver) serveSlowRequests(ctx context.Context, arg []byte) ([]byte, error) {
	kept := o.slowLog.Load()
	if kept == nil {
		return nil, errStarting
	}
	arg, err := o.admitObserver(ctx, arg)
	if err != nil {
		return nil, err
	}
	var q slowlog.Query
	if err := json.Unmarshal(arg, &q); err != nil {
		return nil, rpc.RefusedError("malformed query for slow requests")
	}
	return json.Marshal(slowRequestsAnswer{kept.Select(q), o.syncLatency()})
}
