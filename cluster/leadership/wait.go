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
	// WaitTimeout is how long a request waits for a leader before the node probes for a quorum.
	// Without a quorum the request is thus refused within two seconds.
	WaitTimeout = 1200 * time.Millisecond
	// DefaultProbeTimeout is the default timeout of that probe.
	DefaultProbeTimeout = 300 * time.Millisecond
	// electionWaitTimeout is how long a request waits if a quorum is reachable, which means that an
	// election is in progress.
	electionWaitTimeout = 10 * time.Second
	// leaderRetryInterval is the pause before a request is sent to the same leader again.
	leaderRetryInterval = 20 * time.Millisecond
)

// Wait returns the leader and a context that ends when the leader changes. Without a leader it
// waits up to WaitTimeout, or up to electionWaitTimeout while a quorum is reachable. Both count
// from WaitStart(start).
func (l *Tracker) Wait(ctx context.Context, start time.Time) (Target, context.Context, error) {
	if l.cfg.Raft.Get() == nil {
		return Target{}, nil, localraft.NoClusterError()
	}
	if err := ctx.Err(); err != nil { // ends the retry loops of the callers
		return Target{}, nil, fsm.Errorf(fsm.Unavailable,
			"the leader did not answer within the request's deadline: %v", err)
	}
	for {
		if err := l.strandedError(start); err != nil {
			return Target{}, nil, err
		}
		t, ok, leaderCtx := l.Current()
		if ok && l.cfg.Replica.Err() == nil { // Raft shuts down shortly after the replica stops
			if !t.Local {
				t.Term = l.cfg.Raft.LeaderTerm()
			}
			return t, leaderCtx, nil
		}
		if err := l.waitForElection(ctx, leaderCtx, start); err != nil {
			return t, nil, err
		}
	}
}

// waitForElection waits until leaderCtx ends or the next quorum probe is due. It returns an error
// if the request should stop waiting.
func (l *Tracker) waitForElection(ctx, leaderCtx context.Context, start time.Time) error {
	if l.cfg.Replica.Err() != nil || l.IsRemoved() {
		return fsm.Errorf(fsm.Unavailable, "no leader: %s", l.noLeaderReason())
	}
	waited := time.Since(l.WaitStart(start))
	left := l.cfg.Raft.Scale(WaitTimeout) - waited
	if left <= 0 {
		if !l.quorumReachable(ctx) || l.electionIsOverdue(waited) {
			return fsm.Errorf(fsm.Unavailable, "no leader: %s", l.noLeaderReason())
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
		return fsm.Errorf(fsm.Unavailable, "this node is shutting down")
	}
	if ctx.Err() != nil {
		return fsm.Errorf(fsm.Unavailable, "no leader within the request's deadline: %s", l.noLeaderReason())
	}
	return nil
}

// electionIsOverdue reports whether a request has waited longer than an election may take. An
// election is not overdue while stalled disks explain the delay.
func (l *Tracker) electionIsOverdue(waited time.Duration) bool {
	limit := l.cfg.Raft.Scale(electionWaitTimeout)
	return waited > limit && !l.cfg.DisksStalledWithin(limit)
}

// waitTimedOut reports whether a request that began at start has waited for WaitTimeout.
func (l *Tracker) waitTimedOut(start time.Time) bool {
	return time.Since(l.WaitStart(start)) >= l.cfg.Raft.Scale(WaitTimeout)
}

// WaitStart returns the later of a request's start and the loss of the last leader.
func (l *Tracker) WaitStart(start time.Time) time.Time {
	if lost := l.LostSince(); lost.After(start) {
		return lost
	}
	return start
}

// strandedError returns the error of Config.CheckStranded, but only once the request that began at
// start has waited for WaitTimeout.
func (l *Tracker) strandedError(start time.Time) error {
	if err := l.cfg.CheckStranded(); err != nil && l.waitTimedOut(start) {
		return err
	}
	return nil
}

// NoLeaderError returns an error if a request that began at start should stop waiting for a leader.
func (l *Tracker) NoLeaderError(start time.Time) error {
	if err := l.strandedError(start); err != nil {
		return err
	}
	if _, known, _ := l.Current(); known {
		return nil
	}
	if !l.waitTimedOut(start) || l.quorumReachable(l.cfg.Tasks.Context()) {
		return nil
	}
	return fsm.Errorf(fsm.Unavailable, "no leader: %s", l.noLeaderReason())
}

// WaitForChange waits until leaderCtx ends, at most for leaderRetryInterval.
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

// WaitUntilReady waits until this leader can serve requests, and returns its term. On a follower it
// fails immediately.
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

func isIdempotent(kind byte) bool {
	switch kind {
	case rpc.CallTrust, rpc.CallRotate, rpc.CallCheckAll, rpc.CallSealStatus, rpc.CallArchiveStatus,
		rpc.CallFlushArchive, rpc.CallVerifyArchive, rpc.CallCatchUpStandby, rpc.CallSwapCeremony, rpc.CallAutopilot:
		return true
	}
	return false
}

// Call runs an administrative call on the leader, and retries if the call had no effect. Idempotent
// calls are also retried after a lost response, because the last step of a CA rotation closes their
// connection.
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
			out, err = l.cfg.RPC.Call(ctx, t.Server, kind, arg)
		}
		var refused rpc.RefusedError
		switch {
		case err == nil:
			return out, nil
		case errors.As(err, &refused):
			return nil, fsm.Errorf(fsm.Invalid, "%s", refused)
		case !rpc.NotApplied(err) && !isIdempotent(kind):
			return nil, fsm.Errorf(fsm.OutcomeUnknown, "%v", err)
		}
		l.WaitForChange(ctx, leaderCtx)
	}
}
