package propose

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/receipt"
)

// sendBatch sends a batch until every proposal has a result or has failed. numbered is the session
// that assigned their sequence numbers, or zero if they have none yet.
func (f *Forwarder) sendBatch(batch []*proposal, numbered fsm.SessionID) {
	var lost lostAttempts
	for len(batch) > 0 {
		t, leaderCtx, err := f.cfg.Leader.Wait(f.cfg.Tasks.Context(), batch[0].start)
		if err != nil {
			batch = f.failOverdue(batch, err)
			continue
		}
		batch, numbered, err = f.trySendBatch(leaderCtx, t, batch, numbered)
		if err == nil {
			continue
		}
		lost.add(t.Term, err)
		var refused rpc.RefusedError
		switch {
		case lost.terms >= maxLostTerms && f.ownDiskFailedRecently():
			for _, p := range batch {
				f.session.fail(p, fsm.Errorf(fsm.Unavailable, "several leaders have failed to store the write, and "+
					"this node could not write its log: %s", raftlog.Remedy(fmt.Sprint(f.cfg.Raft.Store().Failure()))))
			}
			return
		case !errors.As(err, &refused):
			f.cfg.Leader.WaitForChange(f.cfg.Tasks.Context(), leaderCtx)
		case len(batch) > 1: // bisect, so that one bad command does not fail the others
			mid := len(batch) / 2
			f.sendBatch(batch[:mid:mid], numbered)
			batch = batch[mid:]
		default:
			f.session.fail(batch[0], fsm.Errorf(fsm.Unavailable, "the leader refused: %s", refused))
			return
		}
	}
}

// ownDiskFailedRecently reports whether this node is still backing off after a failed write of its log.
func (f *Forwarder) ownDiskFailedRecently() bool { return f.cfg.Raft.Store().Backoff(time.Now()) > 0 }

// maxLostTerms is the number of leaders to which a node sends one batch if its own disk has just
// failed. Full disks can have room for an election but not for the batch. Without the limit, that
// batch would make one leader after another fail its write and step down.
const maxLostTerms = 2

// lostAttempts counts the terms whose leaders may have taken a batch, and have returned no results.
type lostAttempts struct {
	terms    int
	lastTerm uint64
}

// add records a failed attempt. Each term counts once.
func (l *lostAttempts) add(term uint64, err error) {
	if term != l.lastTerm && !rpc.NotApplied(err) {
		l.terms++
		l.lastTerm = term
	}
}

// trySendBatch sends the batch once and returns the proposals to resend. ctx ends when the leader
// changes, because a lost leader may never answer.
func (f *Forwarder) trySendBatch(
	ctx context.Context, t leadership.Target, batch []*proposal, numbered fsm.SessionID,
) ([]*proposal, fsm.SessionID, error) {
	toLeader := func(ctx context.Context, g fsm.Group) ([]fsm.Result, error) {
		rs, _, err := f.submitToLeader(ctx, t, g, nil)
		return rs, err
	}
	if err := f.session.open(ctx, f.cfg.Raft.ID(), toLeader); err != nil {
		return batch, numbered, err
	}
	batch = f.failExpired(batch)
	batch, g := f.session.prepareBatch(batch, numbered)
	if len(batch) == 0 {
		return nil, numbered, nil
	}
	rs, times, err := f.submitToLeader(ctx, t, g, tracesOf(batch))
	if err != nil {
		f.session.endAttempt(batch, rpc.NotApplied(err))
		return batch, g.Session, err
	}
	again := f.deliverResults(batch, rs, times, g.Session)
	if len(again) > 0 {
		return again, fsm.SessionID{}, nil
	}
	return nil, g.Session, nil
}

// submitToLeader submits a group to the leader t and returns its results. traces are the traceparents of its
// traced commands.
func (f *Forwarder) submitToLeader(
	ctx context.Context, t leadership.Target, g fsm.Group, traces []string,
) ([]fsm.Result, commitTimes, error) {
	if t.Local {
		return f.commit(ctx, g, traces)
	}
	out, times, err := f.callLeader(ctx, t, g, traces)
	if err != nil {
		if ctx.Err() != nil { // the leader is lost; the batch must not reach it after its callers have given up
			f.cfg.RPC.Retract(t.Server)
		}
		return nil, times, err
	}
	rs, err := fsm.DecodeResults(out)
	if err == nil && len(rs) != len(g.Items) {
		err = fmt.Errorf("%d results for %d commands", len(rs), len(g.Items))
	}
	return rs, times, err
}

// deliverResults completes the proposals that have a result, and returns those to resend under a
// new session.
func (f *Forwarder) deliverResults(
	batch []*proposal, rs []fsm.Result, times commitTimes, session fsm.SessionID,
) []*proposal {
	f.answered.Add(int64(len(batch)))
	var again []*proposal
	for i, p := range batch {
		switch {
		case rs[i].Code != fsm.NoSession:
			f.session.finish(p, proposalResult{result: rs[i], queued: p.queued, times: times})
		case f.session.clearNumber(p):
			again = append(again, p)
		default:
			f.session.fail(p, errors.New("the proposal session was evicted"))
		}
	}
	if len(again) > 0 {
		if err := f.session.replaceID(session); err != nil {
			f.cfg.Logger.Error("failed to replace the proposal session", "error", err)
		}
	}
	return again
}

// maxSendDelay is the age at which a proposal is no longer sent. While this node was paused, the
// client may have repeated its request at another node. The receipt of that repeat keeps a token
// from being charged a second use, but only for receipt.Lifetime.
const maxSendDelay = receipt.Lifetime - 5*time.Second

// withdrawalAge is the age from which a proposal is dropped if its client has closed the
// connection. A younger one is still sent, because some clients half-close the connection and then
// wait for the response.
const withdrawalAge = time.Second

// failExpired fails the proposals that are older than maxSendDelay, or whose clients have left (see
// withdrawalAge). It returns the others.
func (f *Forwarder) failExpired(batch []*proposal) []*proposal {
	now := time.Now()
	return slices.DeleteFunc(batch, func(p *proposal) bool {
		switch age := now.Sub(p.start); {
		case age > maxSendDelay:
			f.session.fail(p, fsm.Errorf(fsm.Unavailable, "not done within %s", maxSendDelay))
		case age >= withdrawalAge && p.clientHasLeft():
			f.session.fail(p, fsm.Errorf(fsm.Unavailable, "the client has closed its connection while the write waited for a leader"))
		default:
			return false
		}
		return true
	})
}

// failOverdue fails the proposals that have waited too long for a leader, and returns the others.
func (f *Forwarder) failOverdue(batch []*proposal, why error) []*proposal {
	var keep []*proposal
	stopped := f.cfg.Tasks.Context().Err() != nil || f.cfg.Replica.Err() != nil || f.cfg.Leader.IsRemoved()
	for _, p := range batch {
		if !stopped && f.mayWaitForLeader(p) {
			keep = append(keep, p)
			continue
		}
		f.session.fail(p, why)
	}
	return keep
}

// mayWaitForLeader reports whether p has been without a leader for less than leadership.WaitTimeout.
func (f *Forwarder) mayWaitForLeader(p *proposal) bool {
	waited := time.Since(f.cfg.Leader.WaitStart(p.start))
	return waited < f.cfg.Raft.Scale(leadership.WaitTimeout)
}

var errMalformedBatch = rpc.RefusedError("malformed batch")

// ServeBatch is the leader's handler for rpc.CallPropose, which the followers of earlier releases send.
func (f *Forwarder) ServeBatch(ctx context.Context, arg []byte) ([]byte, error) {
	rs, _, err := f.commitBatch(ctx, arg, nil)
	if err != nil {
		return nil, err
	}
	return fsm.AppendResults(nil, rs)
}

// commitBatch commits the batch of a follower. arg is term u64 | group. It refuses a batch for another
// term. It also refuses a command that this build cannot decode, because in the log that command would
// stop every replica.
func (f *Forwarder) commitBatch(ctx context.Context, arg []byte, traces []string) ([]fsm.Result, commitTimes, error) {
	if len(arg) < 8 {
		return nil, commitTimes{}, errMalformedBatch
	}
	g, rest, err := fsm.DecodeGroup(arg[8:])
	if err != nil || len(rest) != 0 {
		return nil, commitTimes{}, errMalformedBatch
	}
	for _, it := range g.Items {
		if _, err := fsm.DecodeCommand(it.Kind, it.Body); err != nil {
			return nil, commitTimes{}, rpc.RefusedError(fmt.Sprintf("the leader cannot decode the command: %v", err))
		}
	}
	term, err := f.cfg.Leader.WaitUntilReady(ctx)
	if err != nil {
		return nil, commitTimes{}, err
	}
	if want := binary.BigEndian.Uint64(arg); want != term {
		return nil, commitTimes{}, rpc.ErrNotLeader
	}
	return f.commit(ctx, g, traces)
}

// TickFromReserve commits an empty entry even on full disks. It makes one attempt. The reserves of
// the logs are meant for elections, so TickFromReserve is only for rare requests of an operator.
func (f *Forwarder) TickFromReserve(ctx context.Context) (fsm.Result, error) {
	t, _, err := f.cfg.Leader.Wait(ctx, time.Now())
	if err != nil {
		return fsm.Result{}, err
	}
	k, body, err := fsm.EncodeCommand(&fsm.Tick{})
	if err != nil {
		return fsm.Result{}, err
	}
	g := fsm.Group{Items: []fsm.Item{{Kind: k, Body: body}}}
	rs, _, err := f.submitToLeader(ctx, t, g, nil)
	if err != nil {
		return fsm.Result{}, err
	}
	return rs[0], rs[0].Err()
}

// isBareTick recognizes the group of TickFromReserve. That group has no session, because opening
// one needs room on the disks.
func isBareTick(g fsm.Group) bool {
	return g.Session == fsm.SessionID{} && len(g.Items) == 1 && g.Items[0].Kind == fsm.KindTick
}
