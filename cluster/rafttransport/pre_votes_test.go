package rafttransport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
)

func unscaled(d time.Duration) time.Duration { return d }

func TestCandidateGivesWayToALateLeader(t *testing.T) {
	const usual, idle = localraft.HeartbeatTimeout, localraft.IdleHeartbeatInterval
	for name, c := range map[string]struct {
		gap       time.Duration // between two heartbeats
		calm      time.Duration // for which punctual heartbeats follow
		quiesced  bool
		candidate string
		want      time.Duration // from the last heartbeat to the first pre-vote
	}{
		"a punctual leader":       {gap: idle, candidate: "b", want: usual},
		"a quiesced leader":       {gap: quiescedInterval, quiesced: true, candidate: "b", want: quiescedInterval + minPatience},
		"a little late":           {gap: idle + 100*time.Millisecond, candidate: "b", want: 800 * time.Millisecond},
		"jitter":                  {gap: idle + patienceTick, candidate: "b", want: usual},
		"very late":               {gap: time.Second, candidate: "b", want: idle + maxFollowerPatience},
		"very late, long ago":     {gap: time.Second, calm: 2 * time.Minute, candidate: "b", want: usual},
		"an outage":               {gap: time.Minute, candidate: "b", want: usual},
		"the leader asks for one": {gap: time.Second, candidate: "leader", want: 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := newPreVotes(unscaled)
			heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("leader")}, Term: 3}
			if c.quiesced {
				heartbeat.PrevLogTerm = quiesceMark
			}
			v.onHeartbeat(heartbeat)
			<-time.After(c.gap)
			v.onHeartbeat(heartbeat)
			for range c.calm / idle {
				<-time.After(idle)
				v.onHeartbeat(heartbeat)
			}
			q := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(c.candidate)}, Term: 4}
			start := time.Now()
			for ; !v.supports(q, time.Now()); synctest.Wait() {
				<-time.After(patienceTick)
			}
			if got := time.Since(start); got != c.want {
				t.Errorf("%s: got a pre-vote after %v, want %v", name, got, c.want)
			}
			v.patience.stop()
		})
	}
}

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
			v := newPreVotes(unscaled)
			for round, want := range []bool{c.givesWay, false} {
				own, sent := request("b", 3, 9), time.Now()
				v.onRequest(*c.rival)
				if got := !v.supports(own, sent); got != want {
					t.Errorf("a rival with %s, round %d: gives way %t, want %t", name, round, got, want)
				}
				time.Sleep(2 * maxYield)
			}
		})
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
				currentTerm: func() uint64 { return 4 }, preVotes: newPreVotes(unscaled),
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
