package rafttransport

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// voteAttempts is how often a request for a vote is sent if it times out. A vote takes two syncs
// and may wait for a third, and each of them may take as long as raftTimeout.
const voteAttempts = 3

// RequestVote implements raft.Transport. It sends nothing while the node must not campaign.
func (t Transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if err := t.checkCandidacy(raftlog.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}); err != nil {
		return err
	}
	send := func() error { return t.NetworkTransport.RequestVote(id, t.target(id, to), args, resp) }
	t.election.onVoteSent(args, to)
	sent := time.Now()
	err := repeatIfStale(send)
	if t.election == nil {
		return err
	}
	for n := 1; n < voteAttempts && isTimeout(err, sent) && t.election.raft.Campaigning(); n++ {
		err = repeatIfStale(send)
	}
	if took := time.Since(sent); err == nil && resp.Granted {
		t.heartbeats.link(id).onAnswer(took)
		t.election.raft.GrowTimeouts(2 * took)
	}
	return err
}

// isTimeout reports whether a request has run into raftTimeout. It judges by the elapsed time,
// because the library's decoder does not wrap the error of the connection.
func isTimeout(err error, sent time.Time) bool { return err != nil && time.Since(sent) >= raftTimeout }

// RequestPreVote implements raft.WithPreVote.
func (t Transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if err := t.checkCandidacy(raftlog.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}); err != nil {
		return err
	}
	send := func() error { return t.NetworkTransport.RequestPreVote(id, t.target(id, to), args, resp) }
	if t.election == nil {
		return repeatIfStale(send)
	}
	for t.preVotes.awaitsLeader(args) { // a refusal would cost a whole election timeout
		if !t.election.raft.Campaigning() {
			resp.Term = args.Term
			return nil
		}
		time.Sleep(patienceTick / 5)
	}
	sent := time.Now()
	err := repeatIfStale(send)
	if err == nil && resp.Granted {
		t.election.onPreVoteGranted(time.Since(sent))
		resp.Granted = t.preVotes.supports(args, sent)
	}
	return err
}

// checkCandidacy returns an error if this node, whose log ends at end, must not request votes.
func (t Transport) checkCandidacy(end raftlog.Position) error {
	if t.candidacyError != nil {
		if err := t.candidacyError(); err != nil {
			return err
		}
	}
	if t.receiver == nil || t.receiver.checkCandidate == nil {
		return nil
	}
	return t.receiver.checkCandidate(end)
}

// election adapts this node's campaigns to slow voters. A vote that comes late lengthens the
// timeouts. Silence and refusals do not, so a node that was cut off campaigns at the usual pace.
type election struct {
	raft raftlog.Candidate
	// maxPreVoteTimeout limits the effect of a late pre-vote, whose voter may have been paused.
	maxPreVoteTimeout time.Duration
	// connectTime is Config.ConnectTime.
	connectTime func(raft.ServerAddress) time.Duration
}

// onVoteSent lengthens the election timeout during a transfer of leadership, so that the successor
// has time to connect to a distant voter. In other elections the candidate has already connected
// for its pre-votes.
func (e *election) onVoteSent(q *raft.RequestVoteRequest, to raft.ServerAddress) {
	if e != nil && e.connectTime != nil && q.LeadershipTransfer {
		e.raft.GrowTimeouts(e.connectTime(to))
	}
}

// onPreVoteGranted adapts the timeouts to a voter that took the given time to answer.
func (e *election) onPreVoteGranted(took time.Duration) {
	took = min(took, e.maxPreVoteTimeout/2)
	e.raft.GrowTimeouts(2 * took)
	// A late voter may have been storing a vote for itself. The pause lets that voter's own request
	// arrive before its pre-vote is counted.
	time.Sleep(took / 8)
}

// requestPreVote passes a request for a pre-vote to Raft.
func (r *raftReceiver) requestPreVote(ctx context.Context, rpc raft.RPC, q *raft.RequestPreVoteRequest) {
	r.forgetStaleLeader(ctx)
	if r.refusesCandidate(q.ID, raftlog.Position{Term: q.LastLogTerm, Index: q.LastLogIndex}) {
		q.LastLogTerm, q.LastLogIndex = 0, 0
	}
	request := *q
	r.preVotes.onRequest(request)
	if !r.preVotes.supports(q, time.Now().Add(-answerTime)) {
		q.LastLogTerm, q.LastLogIndex = 0, 0
	}
	r.forwardToRaft(ctx, rpc)
	r.preVotes.onRequest(request) // Raft may have been busy for long
}

// candidacy is a node's campaign in one term.
type candidacy struct {
	term uint64
	id   string
}

// distinguishCandidate keeps the library from taking q for the repeat of another node's request, by
// adding the candidate's ID to the address in q. The library stores a vote under the candidate's
// address, and grants a repeat without looking at the log. A node that has taken over that address
// would otherwise get a second vote in the term.
//
// The request that begins a term stays as it is, because the library also compares its address with the
// leader's, to let a restarted leader campaign.
func (r *raftReceiver) distinguishCandidate(q *raft.RequestVoteRequest) {
	switch c := (candidacy{q.Term, string(q.ID)}); {
	case q.Term > r.currentTerm():
		r.firstCandidacy = c
	case c != r.firstCandidacy:
		q.Addr = fmt.Appendf(nil, "%s (%s)", q.Addr, q.ID)
	}
}

// requestVote passes a request for a vote to Raft, so that the term and the vote are stored together.
func (r *raftReceiver) requestVote(ctx context.Context, rpc raft.RPC, term uint64) {
	// An earlier append of the same term must not be acknowledged while HoldTerm keeps the term off
	// the disk. This empty append of term 0 is a barrier: Raft takes it only after it has finished
	// the earlier requests, and then ignores it.
	r.forwardToRaft(ctx, raft.RPC{
		Command: &raft.AppendEntriesRequest{RPCHeader: rpcHeader()}, RespChan: make(chan raft.RPCResponse, 1),
	})
	if ctx.Err() != nil {
		return
	}
	release := r.disk.HoldTerm(term)
	answered := make(chan raft.RPCResponse, 1)
	r.forwardToRaft(ctx, raft.RPC{Command: rpc.Command, RespChan: answered})
	select {
	case a := <-answered:
		release()
		if ctx.Err() == nil {
			rpc.RespChan <- a // buffered
		}
	case <-ctx.Done():
	}
}

// forgetStaleLeader makes this node forget its leader if it is a candidate, so that it can grant
// votes again. The library records the sender of a snapshot as the leader even if this node stays a
// candidate, and only a follower forgets a silent leader. If that leader dies, the node would
// refuse every vote for ever.
func (r *raftReceiver) forgetStaleLeader(ctx context.Context) {
	if r.hasStaleLeader != nil && r.hasStaleLeader() {
		r.followNobody(ctx, r.currentTerm())
	}
}

// followNobody makes Raft a follower without a leader, by an append without a sender. It has no effect
// if term has passed.
func (r *raftReceiver) followNobody(ctx context.Context, term uint64) {
	r.forwardToRaft(ctx, raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: rpcHeader(), Term: term},
		RespChan: make(chan raft.RPCResponse, 1),
	})
}

func isCandidateWithLeader(r *raft.Raft) bool {
	if r == nil {
		return false
	}
	leader, _ := r.LeaderWithID()
	return leader != "" && r.State() == raft.Candidate
}
