package rafttransport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// TestVoteWaitsForItsTerm plays Raft and the disk. Steps in another order end in a deadlock.
func TestVoteWaitsForItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, answer := fakeDisk{terms: make(chan uint64)}, make(chan raft.RPCResponse, 1)
		r := &raftReceiver{disk: disk, toRaft: make(chan raft.RPC)}
		go r.requestVote(t.Context(), raft.RPC{Command: &raft.RequestVoteRequest{Term: 7}, RespChan: answer}, 7)
		<-r.toRaft // Raft has finished the earlier requests
		<-disk.terms
		vote := <-r.toRaft
		vote.Respond(&raft.RequestVoteResponse{Term: 7}, nil)
		if synctest.Wait(); len(answer) > 0 {
			t.Error("the response has left before the term was stored")
		}
		<-disk.terms
		<-answer
	})
}

// TestVotesAreStoredByIdentity: the library takes requests with equal addresses for repeats. Only the
// requests of one node may look equal.
func TestVotesAreStoredByIdentity(t *testing.T) {
	term := uint64(2)
	storedAs := func(r *raftReceiver, id string) string {
		q := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(id), Addr: []byte("host:1")}, Term: 3}
		r.distinguishCandidate(q)
		term = q.Term
		return string(q.Addr)
	}
	running := &raftReceiver{currentTerm: func() uint64 { return term }}
	restarted := &raftReceiver{currentTerm: running.currentTerm}
	vote := storedAs(running, "a")
	if repeat := storedAs(running, "a"); vote != "host:1" || repeat != vote {
		t.Errorf("a request and its repeat are stored as %q and %q, want host:1", vote, repeat)
	}
	for name, voter := range map[string]*raftReceiver{"running": running, "restarted": restarted} {
		if storedAs(voter, "b") == vote {
			t.Errorf("a %s voter takes another node at the candidate's address for the candidate", name)
		}
	}
}

// growingCandidate records the longest timeout that it was asked for.
type growingCandidate struct {
	raftlog.Candidate
	timeout time.Duration
}

func (c *growingCandidate) GrowTimeouts(d time.Duration) { c.timeout = max(c.timeout, d) }

func TestSuccessorHasTimeToConnectToADistantVoter(t *testing.T) {
	t.Parallel()
	for transfer, want := range map[bool]time.Duration{true: time.Second, false: 0} {
		c := new(growingCandidate)
		e := &election{raft: c, connectTime: func(raft.ServerAddress) time.Duration { return time.Second }}
		if e.onVoteSent(&raft.RequestVoteRequest{LeadershipTransfer: transfer}, "host:1"); c.timeout != want {
			t.Errorf("transfer=%t: got a timeout of %v, want %v", transfer, c.timeout, want)
		}
	}
}
