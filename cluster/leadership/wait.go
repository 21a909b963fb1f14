package leadership

import (
	"context"
	"errors"
	"time"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
)

const (
	// WaitTimeout is how long a request waits for a leader before it is asked whether there
	// can be one: a refusal for want of a quorum comes within two seconds.
	WaitTimeout = 1200 * time.Millisecond
	// DefaultProbeTimeout bounds that question, unless Tuning says otherwise.
	DefaultProbeTimeout = 300 * time.Millisecond
	// electionWaitTimeout is how long a request waits when a quorum is reachable, so that an
	// election must be going on.
	electionWaitTimeout = 10 * time.Second
	// leaderRetryInterval is how long an edge waits for news before it asks the same leader again.
	leaderRetryInterval = 20 * time.Millisecond
)

// Wait waits for a leader: until ctx is done, or there was none for the node's patience
// counted from start or from when the last one was lost, whichever is later. While a quorum
// is in reach, an election must come to an end, and the node is more patient. The context that
// it returns ends when the leader changes.
func (l *Tracker) Wait(ctx context.Context, start time.Time) (Target, context.Context, error) {
	r := l.cfg.Raft.Get()
	if r == nil {
		return Target{}, nil, localraft.NoClusterError()
	}
	for {
		t, ok, leaderCtx := l.Current()
		if ok && l.cfg.Replica.Err() == nil { // Raft ends a moment after the replica
			if !t.Local {
				t.Term = r.CurrentTerm()
			}
			return t, leaderCtx, nil
		}
		if l.cfg.Replica.Err() != nil || l.IsRemoved() {
			return t, nil, fsm.Errorf(fsm.Unavailable, "no leader: %s", l.noLeaderReason())
		}
		waited := time.Since(l.WaitStart(start))
		left := l.cfg.Raft.Scale(WaitTimeout) - waited
		if left <= 0 {
			if !l.quorumReachable(ctx) || waited > l.cfg.Raft.Scale(electionWaitTimeout) {
				return t, nil, fsm.Errorf(fsm.Unavailable, "no leader: %s", l.noLeaderReason())
			}
			left = l.cfg.Raft.Scale(localraft.ElectionTimeout)
		}
		timer := time.NewTimer(left)
		select {
		case <-leaderCtx.Done():
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if l.cfg.Tasks.Context().Err() != nil {
			return t, nil, fsm.Errorf(fsm.Unavailable, "this node is shutting down")
		}
		if ctx.Err() != nil {
			return t, nil, fsm.Errorf(fsm.Unavailable, "no leader within the request's deadline: %s", l.noLeaderReason())
		}
	}
}

// WaitStart returns from when a request that came at start has waited for a leader.
func (l *Tracker) WaitStart(start time.Time) time.Time {
	if lost := l.LostSince(); lost.After(start) {
		return lost
	}
	return start
}

// NoLeaderError returns why a request that came at start need not wait any longer, nil if it
// should.
func (l *Tracker) NoLeaderError(start time.Time) error {
	if _, known, _ := l.Current(); known || time.Since(l.WaitStart(start)) < l.cfg.Raft.Scale(WaitTimeout) || l.quorumReachable(l.cfg.Tasks.Context()) {
		return nil
	}
	return fsm.Errorf(fsm.Unavailable, "no leader: %s", l.noLeaderReason())
}

// WaitForChange waits for another leader than that of era, or a moment.
func (l *Tracker) WaitForChange(ctx, leaderCtx context.Context) {
	t := time.NewTimer(leaderRetryInterval)
	defer t.Stop()
	select {
	case <-leaderCtx.Done():
	case <-t.C:
	case <-ctx.Done():
	case <-l.cfg.Tasks.Done():
	}
}

// WaitUntilReady returns the term that this node leads in, once it can serve. A node that is no
// leader says so at once.
func (l *Tracker) WaitUntilReady(ctx context.Context) (uint64, error) {
	for {
		t, ok, leaderCtx := l.Current()
		if ok && t.Local {
			return t.Term, nil
		}
		if _, err := l.cfg.Raft.Leading(); err != nil {
			return 0, err
		}
		l.WaitForChange(ctx, leaderCtx)
		if err := ctx.Err(); err != nil {
			return 0, rpc.ErrNotLeader
		}
	}
}

// Call runs a control call on the leader, wherever it is, again when leadership moves
// before anything happened. A call that may be made twice is made again when its answer was lost,
// too: the last step of a rotation closes the links under it.
func (l *Tracker) Call(ctx context.Context, kind byte, arg []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.TimeoutOf(kind))
	defer cancel()
	start := time.Now()
	for {
		t, leaderCtx, err := l.Wait(ctx, start)
		if err != nil {
			return nil, err
		}
		var out []byte
		if t.Local {
			out, err = l.cfg.RPC.CallLocal(ctx, kind, arg)
		} else {
			out, err = l.cfg.RPC.Call(ctx, t.Addr, kind, arg)
		}
		var refused rpc.RefusedError
		switch {
		case err == nil:
			return out, nil
		case errors.As(err, &refused):
			return nil, fsm.Errorf(fsm.Invalid, "%s", refused)
		case !rpc.NotApplied(err) && kind != rpc.CallTrust && kind != rpc.CallRotate && kind != rpc.CallCheckAll:
			return nil, fsm.Errorf(fsm.OutcomeUnknown, "%v", err)
		}
		l.WaitForChange(ctx, leaderCtx)
	}
}
