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

// A read index (Raft §6.4) is the leader's commit index, with proof that it still led when the read
// arrived. The proof is that a majority of the voters, including the leader, reports the leader's
// term after the read arrived. Terms only grow, and a voter enters a term before it votes in it.
// Any later leader needs a vote from that majority, so it was elected after the read arrived. Hence
// the commit index covers every write acknowledged before the read.
//
// A follower includes its term in the request. With three voters, that follower and the leader
// already form a majority. raft.VerifyLeader gives the same proof with a heartbeat to every
// follower, but costs several times as much and is easy to call in the wrong order (hashicorp/raft
// #603).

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

// confirmLeadership returns a read index on the leader, after asking other voters for their terms.
func (ri *readIndexer) confirmLeadership(time.Time) (uint64, error) {
	t, ok, leaderCtx := ri.leader.Current()
	if !ok || !t.Local || !ri.raft.LeadsInTerm(t.Term) {
		return 0, rpc.ErrNotLeader
	}
	index := ri.raft.CommitIndex()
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

// soleVoterReadIndex returns a read index if this node leads and is a majority by itself. It
// bypasses the coalescer: without an RPC to share, requests would only wait for each other and lose
// their CPU caches.
func (ri *readIndexer) soleVoterReadIndex() (uint64, error) {
	if !ri.raft.LeadsInTerm(ri.raft.Get().CurrentTerm()) {
		return 0, rpc.ErrNotLeader
	}
	if _, need := ri.raft.OtherVoters(); need > 0 {
		return 0, rpc.ErrNotLeader
	}
	return ri.confirmLeadership(time.Time{})
}

// hedgeDelay is how long the leader waits for the preferred voter before it asks all voters.
const hedgeDelay = 5 * time.Millisecond

// majorityInTerm reports whether at least need of the voters are in term. If one is enough, as with
// three nodes, it first asks the voter that answered last, unless that one is too far away to answer in time.
func (ri *readIndexer) majorityInTerm(ctx context.Context, term uint64, voters []raft.Server, need int) bool {
	preferred := ri.preferredVoter.Load()
	i := slices.IndexFunc(voters, func(s raft.Server) bool { return preferred != nil && s.ID == *preferred })
	if need == 1 && i >= 0 && ri.peers.rpc.Distance(voters[i]) == 0 {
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
	b, err := ri.peers.rpc.Call(ctx, s, rpc.CallTerm, nil)
	return err == nil && len(b) == 8 && binary.BigEndian.Uint64(b) == term
}

// serveTerm returns the node's current term.
func (ri *readIndexer) serveTerm(context.Context, []byte) ([]byte, error) {
	r := ri.raft.Get()
	if r == nil {
		return nil, rpc.RefusedError("this node is not in a cluster")
	}
	return binary.BigEndian.AppendUint64(nil, r.CurrentTerm()), nil
}

// backgroundMark is set in the term of a request for a read index that no client waits for. Such a
// request lets the cluster quiesce. A leader of an earlier release sees a different term, and asks
// the voters itself.
const backgroundMark uint64 = 1 << 63

// acceptRequest returns the follower's term from a request for a read index, and notes the read of
// a client. It returns false for a malformed request.
func (ri *readIndexer) acceptRequest(arg []byte) (term uint64, ok bool) {
	if len(arg) != 8 {
		return 0, false
	}
	term = binary.BigEndian.Uint64(arg)
	if term&backgroundMark == 0 {
		ri.raft.NoteRead()
	}
	return term &^ backgroundMark, true
}

// serveReadIndex returns a read index to a follower.
func (ri *readIndexer) serveReadIndex(ctx context.Context, arg []byte) ([]byte, error) {
	term, ok := ri.acceptRequest(arg)
	if !ok {
		return nil, rpc.RefusedError("malformed read index request")
	}
	if _, err := ri.leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	if index, ok := ri.readIndexForVoter(rpc.CallerOf(ctx), term); ok {
		return binary.BigEndian.AppendUint64(nil, index), nil
	}
	index, err := ri.confirmations.Get(ctx)
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}

// readIndexForVoter returns a read index without any RPC if the caller is a voter in the leader's
// term and forms a majority with the leader.
func (ri *readIndexer) readIndexForVoter(caller string, term uint64) (uint64, bool) {
	t, ok, _ := ri.leader.Current()
	if !ok || !t.Local || term != t.Term {
		return 0, false
	}
	others, need := ri.raft.OtherVoters()
	if need > 1 || !slices.ContainsFunc(others, func(s raft.Server) bool { return string(s.ID) == caller }) {
		return 0, false
	}
	index := ri.raft.CommitIndex()
	return index, ri.raft.LeadsInTerm(t.Term) && !ri.replica.ReadsBlocked()
}

// answerInline serves the calls that need no waiting; see rpc.Handlers.Inline.
func (ri *readIndexer) answerInline(ctx context.Context, kind byte, arg []byte) (payload []byte, ok bool) {
	switch kind {
	case rpc.CallTerm:
		payload, err := ri.serveTerm(ctx, arg)
		return payload, err == nil
	case rpc.CallReadIndex:
		term, ok := ri.acceptRequest(arg)
		if !ok {
			return nil, false
		}
		if index, ok := ri.readIndexForVoter(rpc.CallerOf(ctx), term); ok {
			return binary.BigEndian.AppendUint64(nil, index), true
		}
	}
	return nil, false
}

// fetchReadIndex gets one read index from the leader, waiting for an election if necessary.
func (ri *readIndexer) fetchReadIndex(start time.Time) (uint64, error) {
	ctx, cancel := context.WithTimeout(ri.tasks.Context(), rpc.RequestTimeout)
	defer cancel()
	for {
		t, leaderCtx, err := ri.leader.Wait(ctx, start)
		if err != nil {
			return 0, err
		}
		index, err := ri.readIndexFrom(leaderCtx, t, 0)
		if err == nil {
			return index, nil
		}
		if ctx.Err() != nil {
			return 0, fsm.Errorf(fsm.Unavailable, "no read index: %v", err)
		}
		ri.leader.WaitForChange(ctx, leaderCtx)
	}
}

// backgroundReadIndex asks the current leader once for a read index that no client waits for.
func (ri *readIndexer) backgroundReadIndex(ctx context.Context) (uint64, error) {
	t, known, _ := ri.leader.Current()
	if !known {
		return 0, rpc.ErrNotLeader
	}
	return ri.readIndexFrom(ctx, t, backgroundMark)
}

// readIndexFrom asks t for a read index. mark is backgroundMark or 0.
func (ri *readIndexer) readIndexFrom(ctx context.Context, t leadership.Target, mark uint64) (uint64, error) {
	if t.Local {
		return ri.confirmations.Get(ctx)
	}
	b, err := ri.peers.rpc.Call(ctx, t.Server, rpc.CallReadIndex,
		binary.BigEndian.AppendUint64(nil, ri.raft.CurrentTerm()|mark))
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, errors.New("malformed read index")
	}
	return binary.BigEndian.Uint64(b), nil
}

// readIndex returns a read index that was requested after the call began. A leader first tries to
// confirm its own leadership. If that fails, it waits for a leader like any other node.
func (ri *readIndexer) readIndex(ctx context.Context) (uint64, error) {
	ri.raft.NoteRead()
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
