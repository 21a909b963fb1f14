package rafttransport

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
)

func TestLeaseOnASlowLink(t *testing.T) {
	const slow = 600 * time.Millisecond
	for name, c := range map[string]struct{ before, now, want time.Duration }{
		"a slow follower":              {slow, slow, time.Minute},
		"a slow follower falls silent": {slow, raftTimeout, patienceFactor * slow},
		"a fast follower falls silent": {time.Millisecond, raftTimeout, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &heartbeatSender{wait: localraft.IdleHeartbeatInterval}
			s.link("f").onAnswer(c.before)
			call := func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
				if time.Sleep(c.now); c.now == raftTimeout {
					return os.ErrDeadlineExceeded
				}
				return nil
			}
			var renewed time.Duration
			for start := time.Now(); renewed < time.Minute; renewed = time.Since(start) {
				err := s.send("f", new(raft.AppendEntriesRequest), new(raft.AppendEntriesResponse), call)
				if err != nil || time.Since(start) > renewed+localraft.LeaderLeaseTimeout {
					break
				}
			}
			if renewed != c.want {
				t.Errorf("%s: the lease was renewed for %v, want %v", name, renewed, c.want)
			}
			time.Sleep(raftTimeout)
		})
	}
}

// TestLeaseUnderOverload: most answers are fast, and some take several leases.
func TestLeaseUnderOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &heartbeatSender{wait: localraft.LeaderLeaseTimeout / 3}
		send := func(takes time.Duration) time.Duration {
			start := time.Now()
			s.send("f", new(raft.AppendEntriesRequest), new(raft.AppendEntriesResponse),
				func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error { <-time.After(takes); return nil })
			return time.Since(start)
		}
		send(2 * s.wait)
		for range 5 {
			for range 100 {
				send(time.Millisecond)
			}
			if got := send(2 * time.Second); got > s.wait {
				t.Fatalf("the lease was renewed after %v, want at most %v", got, s.wait)
			}
			<-time.After(2 * time.Second)
		}
		<-time.After(lateMemory)
		for range 100 {
			send(time.Millisecond)
		}
		if got := send(raftTimeout); got != raftTimeout {
			t.Errorf("long after the overload, a silent follower renewed the lease after %v", got)
		}
	})
}

// fakeDisk has a write in progress, and reports the terms that it holds and releases.
type fakeDisk struct {
	pending time.Duration
	terms   chan uint64
}

func (d fakeDisk) Latency(time.Time) raftlog.Latency { return raftlog.Latency{Pending: d.pending} }

func (d fakeDisk) HoldTerm(term uint64) func() {
	d.terms <- term
	return func() { d.terms <- term }
}

func TestHeartbeatWhileRaftIsBlocked(t *testing.T) {
	for name, c := range map[string]struct {
		pending  time.Duration
		term     uint64
		answered bool
	}{
		"a slow write":    {time.Second, 7, true},
		"a stalled write": {raftlog.WriteDeadline, 7, true},
		"no write":        {0, 7, false},
		"a former leader": {time.Second, 6, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &raftReceiver{disk: fakeDisk{pending: c.pending}, diskWait: time.Second, currentTerm: func() uint64 { return 7 }}
			answer, closed := make(chan raft.RPCResponse, 1), make(chan struct{})
			time.AfterFunc(time.Minute, func() { close(closed) })
			r.receiveHeartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{Term: c.term}, RespChan: answer}, closed)
			if a := <-answer; (a.Error == nil) != c.answered {
				t.Errorf("%s: got %+v, want an answer: %t", name, a, c.answered)
			}
		})
	}
}
