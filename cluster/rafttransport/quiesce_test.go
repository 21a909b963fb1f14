package rafttransport

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
)

func TestQuiescedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var read bool
		var a raft.AppendEntriesRequest
		q, lastWrite := newQuiescer(func() bool { return !read }), time.Now()
		// H is a heartbeat, Q a marked one, and a dot one that is not sent.
		expect := func(when, want string) {
			t.Helper()
			got := ""
			for range want {
				<-time.After(localraft.IdleHeartbeatInterval)
				switch send := q.prepareHeartbeat("a", &a, lastWrite); {
				case !send:
					got += "."
				case a.PrevLogTerm == quiesceMark:
					got += "Q"
				default:
					got += "H"
				}
				read = false
			}
			if got != want {
				t.Errorf("%s: got %s, want %s", when, got, want)
			}
		}
		expect("without requests", "HHHHHHHHHHHHHHHHHHHHHHHHQ....Q....Q.")
		read = true
		expect("after a read", "HHHHHHHHHHHHHHHHHHHHHHHHHQ.")
		lastWrite = time.Now()
		expect("after a write", "HHHH")
	})
}

func TestQuiescedFollower(t *testing.T) {
	const timeout = 400 * time.Millisecond
	marked := &raft.AppendEntriesRequest{Term: 3, PrevLogTerm: quiesceMark}
	for _, c := range []struct {
		name          string
		next          any
		silence       time.Duration
		wantSuspended bool
	}{
		{"waits for the next interval", marked, quiescedInterval + timeout - 1, true},
		{"notices a lost leader", marked, quiescedInterval + 2*timeout, false},
		{"wakes with its leader", &raft.AppendEntriesRequest{Term: 3}, 0, false},
		{"wakes for a leadership transfer", &raft.TimeoutNowRequest{}, 0, false},
		{"ignores a former leader", &raft.AppendEntriesRequest{Term: 2}, 0, true},
		{"ignores a repeated commit index", &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7}, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var suspended atomic.Bool
				q := quiescedTimer{timeout: timeout, suspend: suspended.Store}
				q.observe(marked, 3)
				<-time.After(quiescedInterval)
				q.observe(c.next, 3)
				<-time.After(c.silence)
				if got := suspended.Load(); got != c.wantSuspended {
					t.Errorf("suspended: got %v, want %v", got, c.wantSuspended)
				}
			})
		})
	}
}

// Raft reuses one request and one response for all heartbeats to a follower.
func TestHeartbeatsNameTheLeaderAfterASkippedOne(t *testing.T) {
	t.Parallel()
	listen := func() *raft.NetworkTransport {
		transport, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { transport.Close() })
		return transport
	}
	follower, senders := listen(), make(chan string, 3)
	follower.SetHeartbeatHandler(func(rpc raft.RPC) {
		header := rpc.Command.(*raft.AppendEntriesRequest).RPCHeader
		senders <- string(header.ID) + " at " + string(header.Addr)
		rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: raft.RPCHeader{ID: []byte("b"), Addr: []byte("host-b")}, Success: true}, nil)
	})
	quiet := true
	leader := Transport{NetworkTransport: listen(), pacer: newIdlePacer(time.Millisecond, func() {}), quiescer: newQuiescer(func() bool { return quiet })}
	leader.pacer.lastActive, leader.quiescer.next["b"] = time.Time{}, time.Now().Add(time.Hour)

	request := raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("a"), Addr: []byte("host-a")}, Term: 1}
	var response raft.AppendEntriesResponse
	for _, quiet = range []bool{true, false, false} {
		if err := leader.AppendEntries("b", follower.LocalAddr(), &request, &response); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if got, want := <-senders, "a at host-a"; got != want {
			t.Errorf("the heartbeat names the leader %s, want %s", got, want)
		}
	}
}
