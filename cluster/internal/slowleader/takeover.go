package slowleader

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
)

// Each message of a slow leader can take seconds. So the leader makes only one call, on connections
// that are already open, and the successor decides by itself when to start its election. The
// successor's log only has to be as new as those of a majority. Later entries of the leader may be
// lost, because their senders repeat them.

const (
	// catchUpTimeout is how long a successor waits for entries: about three retransmissions by TCP.
	catchUpTimeout = 1500 * time.Millisecond
	catchUpPause   = 10 * time.Millisecond
)

// AskToTakeOver returns when the voter s has started an election, or is beyond this leader's term.
func (m *Monitor) AskToTakeOver(ctx context.Context, s raft.Server, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Raft.Scale(2*catchUpTimeout))
	defer cancel()
	_, err := m.cfg.RPC.CallTwice(ctx, s, rpc.CallTakeOver, binary.BigEndian.AppendUint64(nil, term))
	return err
}

// ServeTakeOver answers rpc.CallTakeOver, whose argument is the caller's term.
func (m *Monitor) ServeTakeOver(ctx context.Context, arg []byte) ([]byte, error) {
	r := m.cfg.Raft.Get()
	if r == nil || len(arg) != 8 || !m.cfg.Raft.HasServer(rpc.CallerOf(ctx)) {
		return nil, rpc.RefusedError("a takeover needs a term, and a caller that is a member")
	}
	term := binary.BigEndian.Uint64(arg)
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Raft.Scale(catchUpTimeout))
	defer cancel()
	m.takeover.Lock()
	defer m.takeover.Unlock()
	for ctx.Err() == nil {
		if r.CurrentTerm() > term {
			return nil, nil
		}
		canWin := m.cfg.Eligible() && m.logCanWin(ctx, r)
		// Raft ignores a request to campaign while it asks for pre-votes, so the node must be a
		// follower.
		if canWin && r.State() == raft.Follower && r.CurrentTerm() == term {
			m.cfg.Campaign(ctx, term)
			return nil, ctx.Err()
		}
		task.Sleep(ctx, catchUpPause)
	}
	return nil, rpc.RefusedError("the node may not lead, or its log is behind those of the other voters")
}

// logCanWin reports whether a majority of the voters has no newer log than this node.
func (m *Monitor) logCanWin(ctx context.Context, r *raft.Raft) bool {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	others, need := m.cfg.Raft.OtherVoters()
	votes := make(chan bool, len(others))
	for _, s := range others {
		asking.Go(func() {
			in, err := m.cfg.Info.Fetch(ctx, string(s.ID), string(s.Address))
			own := raftlog.Position{Term: localraft.LastLogTerm(r), Index: r.LastIndex()}
			if in.Disk.Pending > 0 && m.cfg.Raft.Store().Latency(time.Now()).Pending == 0 {
				in.LastIndex++ // the voter finishes its append before it votes
			}
			theirs := raftlog.Position{Term: in.LastTerm, Index: in.LastIndex}
			votes <- err == nil && !in.MayNotVote && !own.Behind(theirs)
		})
	}
	for left := len(others); need > 0 && left >= need; left-- {
		if <-votes {
			need--
		}
	}
	return need <= 0
}
