package rafttransport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/replica"
)

func TestCrossingPreVotes(t *testing.T) {
	request := func(id string, term, last uint64) *raft.RequestPreVoteRequest {
		return &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(id)}, Term: term, LastLogIndex: last}
	}
	for name, c := range map[string]struct {
		rival    *raft.RequestPreVoteRequest
		givesWay bool
	}{
		"a smaller ID":    {request("a", 3, 9), true},
		"a greater ID":    {request("c", 3, 9), false},
		"a longer log":    {request("c", 3, 10), true},
		"a shorter log":   {request("a", 3, 8), false},
		"an earlier term": {request("a", 2, 9), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := &election{raft: localraft.New(localraft.Config{})}
			for round, want := range []bool{c.givesWay, false} {
				sent := e.onPreVoteSent(request("b", 3, 9))
				e.onRival(c.rival)
				if got := !e.acceptPreVote(sent); got != want {
					t.Errorf("a rival with %s, round %d: gives way %t, want %t", name, round, got, want)
				}
				time.Sleep(2 * rivalPatience)
			}
		})
	}
}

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

// TestABusyVoterGrantsOnlyTheBetterOfTwoPreVotes: both candidates would otherwise get their answers at the same
// moment, and split the vote.
func TestABusyVoterGrantsOnlyTheBetterOfTwoPreVotes(t *testing.T) {
	t.Parallel()
	ask := func(id string, term, index uint64) *raft.RequestPreVoteRequest {
		return &raft.RequestPreVoteRequest{
			RPCHeader: raft.RPCHeader{ID: []byte(id)}, Term: term, LastLogTerm: 4, LastLogIndex: index,
		}
	}
	for name, c := range map[string]struct {
		second  *raft.RequestPreVoteRequest // follows the request of b for term 5, with a log that ends at 9
		pause   time.Duration
		refused bool
	}{
		"a greater ID":       {ask("c", 5, 9), 0, true},
		"an older log":       {ask("a", 5, 8), 0, true},
		"a smaller ID":       {ask("a", 5, 9), 0, false},
		"a newer log":        {ask("c", 5, 10), 0, false},
		"the same candidate": {ask("b", 5, 9), 0, false},
		"another term":       {ask("c", 6, 9), 0, false},
		"a later request":    {ask("c", 5, 9), 100 * time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &raftReceiver{
				toRaft: make(chan raft.RPC), replica: replica.New(replica.Config{Logger: hclog.NewNullLogger()}),
				currentTerm: func() uint64 { return 4 },
			}
			go func() {
				r.handle(t.Context(), raft.RPC{Command: ask("b", 5, 9)})
				<-time.After(c.pause)
				r.handle(t.Context(), raft.RPC{Command: c.second})
			}()
			<-time.After(4 * time.Second) // Raft stores a vote
			<-r.toRaft
			<-r.toRaft
			if refused := c.second.LastLogIndex == 0; refused != c.refused {
				t.Errorf("%s: got refused %t, want %t", name, refused, c.refused)
			}
		})
	}
}
