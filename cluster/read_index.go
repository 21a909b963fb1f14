package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// A read index (Raft §6.4) is the leader's commit index, with proof that it was still the
// leader when it was asked. The proof is that a majority of the voters, itself included, is
// in its term, asked after the question came. Terms only grow, and a voter moves to a term
// before it votes in it: whoever leads a later term was elected by a majority that
// shares a voter with this one, hence after the question. So everything that was acknowledged
// before the question was acknowledged in this term or before, and lies below the commit index.
//
// A follower that asks is a voter that says its term: of three nodes, it and the leader are
// a majority already. raft.VerifyLeader proves the same with a heartbeat of every follower, which
// costs several times as much, and an order (#603) that is easy to get wrong.

// readIndexer obtains read indexes for this node and, on the leader, serves them to followers.
type readIndexer struct {
	tasks   *task.Group
	replica *replica.Replica
	peers   *peerNetwork
	raft    *localraft.Handle
	leader  *leadership.Tracker

	requests       *task.Coalescer               // of fetchReadIndex
	confirmations  *task.Coalescer               // of confirmLeadership
	preferredVoter atomic.Pointer[raft.ServerID] // the voter that confirmed the term last
}

// confirmLeadership is a read index for the leader's own reads: it asks the other voters.
func (ri *readIndexer) confirmLeadership(time.Time) (uint64, error) {
	t, ok, leaderCtx := ri.leader.Current()
	if !ok || !t.Local || !ri.raft.LeadsInTerm(t.Term) {
		return 0, rpc.ErrNotLeader
	}
	index := ri.raft.Get().CommitIndex()
	others, need := ri.raft.OtherVoters()
	if need > 0 {
		ctx, cancel := context.WithTimeout(leaderCtx, rpc.RequestTimeout)
		defer cancel()
		if !ri.majorityInTerm(ctx, t.Term, others, need) {
			return 0, rpc.ErrNotLeader
		}
	}
	if !ri.raft.LeadsInTerm(t.Term) || ri.replica.ReadsBlocked() {
		return 0, rpc.ErrNotLeader
	}
	return index, nil
}

// soleVoterReadIndex is a read index of a leader that is a majority by itself, and an error on any
// other node. Nobody is asked, so that a round would only make thousands of requests wait for each
// other, and leave the processor's caches in between.
func (ri *readIndexer) soleVoterReadIndex() (uint64, error) {
	if !ri.raft.LeadsInTerm(ri.raft.Get().CurrentTerm()) {
		return 0, rpc.ErrNotLeader
	}
	if _, need := ri.raft.OtherVoters(); need > 0 {
		return 0, rpc.ErrNotLeader
	}
	return ri.confirmLeadership(time.Time{})
}

// hedgeDelay is how long a leader that needs one more voter waits for the one that answered last
// before it asks all of them.
const hedgeDelay = 5 * time.Millisecond

// majorityInTerm asks voters for their terms until need of them are in term, and reports whether
// they are. With three nodes one of the two others is enough: the one that answered last is asked
// first.
func (ri *readIndexer) majorityInTerm(ctx context.Context, term uint64, voters []raft.Server, need int) bool {
	preferred := ri.preferredVoter.Load()
	i := slices.IndexFunc(voters, func(s raft.Server) bool { return preferred != nil && s.ID == *preferred })
	if need == 1 && i >= 0 {
		soon, cancel := context.WithTimeout(ctx, hedgeDelay)
		same := ri.voterInTerm(soon, term, voters[i])
		cancel()
		if same {
			return true
		}
	}
	answers := make(chan bool, len(voters))
	for _, s := range voters {
		if !ri.tasks.Go(func() {
			same := ri.voterInTerm(ctx, term, s)
			if same {
				ri.preferredVoter.Store(&s.ID)
			}
			answers <- same
		}) {
			return false
		}
	}
	for left := len(voters); need > 0; left-- {
		if left < need {
			return false
		}
		if <-answers {
			need--
		}
	}
	return true
}

// voterInTerm asks one voter, and reports whether it is in term.
func (ri *readIndexer) voterInTerm(ctx context.Context, term uint64, s raft.Server) bool {
	b, err := ri.peers.rpc.Call(ctx, string(s.Address), rpc.CallTerm, nil)
	return err == nil && len(b) == 8 && binary.BigEndian.Uint64(b) == term
}

// serveTerm answers the node's current term.
func (ri *readIndexer) serveTerm(context.Context, []byte) ([]byte, error) {
	r := ri.raft.Get()
	if r == nil {
		return nil, rpc.RefusedError("this node is in no cluster")
	}
	return binary.BigEndian.AppendUint64(nil, r.CurrentTerm()), nil
}

// serveReadIndex answers a follower, which says its term.
func (ri *readIndexer) serveReadIndex(ctx context.Context, arg []byte) ([]byte, error) {
	if len(arg) != 8 {
		return nil, rpc.RefusedError("malformed question for a read index")
	}
	if _, err := ri.leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	if index, ok := ri.readIndexForVoter(rpc.CallerOf(ctx), arg); ok {
		return binary.BigEndian.AppendUint64(nil, index), nil
	}
	index, err := ri.confirmations.Get(ctx)
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}

// readIndexForVoter is a read index for a question that is a vote, so that nobody else needs to be
// asked: the asker is a voter in the leader's term, and makes a majority with it.
func (ri *readIndexer) readIndexForVoter(caller string, arg []byte) (uint64, bool) {
	t, ok, _ := ri.leader.Current()
	if !ok || !t.Local || len(arg) != 8 || binary.BigEndian.Uint64(arg) != t.Term {
		return 0, false
	}
	others, need := ri.raft.OtherVoters()
	if need > 1 || !slices.ContainsFunc(others, func(s raft.Server) bool { return string(s.ID) == caller }) {
		return 0, false
	}
	index := ri.raft.Get().CommitIndex()
	return index, ri.raft.LeadsInTerm(t.Term) && !ri.replica.ReadsBlocked()
}

// answerInline answers a call that waits for nothing, and reports whether it is one.
func (ri *readIndexer) answerInline(ctx context.Context, kind byte, arg []byte) (payload []byte, ok bool) {
	switch kind {
	case rpc.CallTerm:
		payload, err := ri.serveTerm(ctx, arg)
		return payload, err == nil
	case rpc.CallReadIndex:
		if index, ok := ri.readIndexForVoter(rpc.CallerOf(ctx), arg); ok {
			return binary.BigEndian.AppendUint64(nil, index), true
		}
	}
	return nil, false
}

// fetchReadIndex gets one read index from whoever leads, waiting for a leader if need be.
func (ri *readIndexer) fetchReadIndex(start time.Time) (uint64, error) {
	ctx, cancel := context.WithTimeout(ri.tasks.Context(), rpc.RequestTimeout)
	defer cancel()
	for {
		t, leaderCtx, err := ri.leader.Wait(ctx, start)
		if err != nil {
			return 0, err
		}
		index, err := ri.readIndexFrom(leaderCtx, t)
		if err == nil {
			return index, nil
		}
		if ctx.Err() != nil {
			return 0, fsm.Errorf(fsm.Unavailable, "no read index: %v", err)
		}
		ri.leader.WaitForChange(ctx, leaderCtx)
	}
}

func (ri *readIndexer) readIndexFrom(ctx context.Context, t leadership.Target) (uint64, error) {
	if t.Local {
		return ri.confirmations.Get(ctx)
	}
	b, err := ri.peers.rpc.Call(ctx, t.Addr, rpc.CallReadIndex, binary.BigEndian.AppendUint64(nil, ri.raft.Get().CurrentTerm()))
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, errors.New("malformed read index")
	}
	return binary.BigEndian.Uint64(b), nil
}

// readIndex returns a read index that was asked for after the call. The leader asks itself; only
// when that fails it looks for another leader, and waits for one, as the other nodes do.
func (ri *readIndexer) readIndex(ctx context.Context) (uint64, error) {
	if index, err := ri.soleVoterReadIndex(); err == nil {
		return index, nil
	}
	if t, known, _ := ri.leader.Current(); known && t.Local {
		if index, err := ri.confirmations.Get(ctx); err == nil {
			return index, nil
		}
	}
	return ri.requests.Get(ctx)
}
