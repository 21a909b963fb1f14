package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// rateCountPause is the shortest time between two messages with counts.
	rateCountPause = 50 * time.Millisecond
	// rateCountTimeout bounds the calls that wait for a member that does not answer.
	rateCountTimeout = time.Second
)

// rateSharing exchanges the counts of the API's rate limits with the other members.
type rateSharing struct {
	log   hclog.Logger
	tasks *task.Group
	peers *peernet.Network
	merge atomic.Pointer[func([]byte) error] // nil until the API has started
}

func (r *rateSharing) serveCounts(_ context.Context, counts []byte) ([]byte, error) {
	if merge := r.merge.Load(); merge != nil {
		return nil, (*merge)(counts)
	}
	return nil, nil
}

// ShareRateCounts exchanges the counts of rate limits with all other members, outside of the log,
// until the node closes. After each signal of pending it sends the result of collect, which the
// others pass to their merge. A lost message is not repeated: it only makes a limit less exact.
func (r *rateSharing) ShareRateCounts(pending <-chan struct{}, collect func() []byte, merge func([]byte) error) {
	r.merge.Store(&merge)
	r.tasks.Go(func() {
		for {
			select {
			case <-r.tasks.Done():
				return
			case <-pending:
			}
			if counts := collect(); len(counts) > 0 {
				r.sendRateCounts(counts)
			}
			task.Sleep(r.tasks.Context(), rateCountPause)
		}
	})
}

func (r *rateSharing) sendRateCounts(counts []byte) {
	for _, s := range r.peers.Raft.Servers() {
		if string(s.ID) == r.peers.Raft.ID() {
			continue
		}
		r.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(r.tasks.Context(), rateCountTimeout)
			defer cancel()
			if _, err := r.peers.RPC.Call(ctx, s, rpc.CallRateCounts, counts); err != nil {
				r.log.Trace("failed to send the counts of rate limits", "member", s.ID, "error", err)
			}
		})
	}
}
