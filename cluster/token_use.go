package cluster

import (
	"context"
	"errors"
	"sync"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/lastuse"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/usagecount"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// tokenUse collects when and how often tokens are used, and replicates that in batches.
type tokenUse struct {
	uses  *lastuse.Collector
	usage *usagecount.Counter
	peers *peernet.Network
}

// CountUsage counts requests of a token, to be replicated with this node's next batch.
func (u *tokenUse) CountUsage(r usage.Report) { u.usage.Add(r) }

// LostUsage returns the number of this node's requests that may be missing in the usage of tokens.
func (u *tokenUse) LostUsage() uint64 { return u.usage.Lost() }

// RecordUse collects the use of a token, to be replicated with the next batch. It must not be
// called inside View.
func (u *tokenUse) RecordUse(h token.Hash, at token.Instant) { u.uses.Record(h, at) }

// FlushUses replicates the collected uses and request counts now. Called before a shutdown, it
// prevents their loss.
func (u *tokenUse) FlushUses(ctx context.Context) error {
	return errors.Join(u.usage.Flush(ctx), u.uses.Flush(ctx))
}

// gatherUses makes the other members report their uses. A failure needs no handling: members also
// report without being asked.
func (u *tokenUse) gatherUses(ctx context.Context) {
	var calls sync.WaitGroup
	for _, s := range u.peers.Raft.Servers() {
		if string(s.ID) != u.peers.Raft.ID() {
			calls.Go(func() { u.peers.RPC.Call(ctx, s, rpc.CallGatherUses, nil) })
		}
	}
	calls.Wait()
}
