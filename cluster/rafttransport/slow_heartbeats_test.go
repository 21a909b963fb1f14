package rafttransport

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
)

func TestLeaderLosesOnlyASilentFollower(t *testing.T) {
	const (
		fast, slow = time.Millisecond, 600 * time.Millisecond
		never      = time.Minute
	)
	for name, c := range map[string]struct {
		before time.Duration // one round trip
		calm   time.Duration // for which fast ones follow
		now    time.Duration // the round trips from then on
		want   time.Duration // until the follower is lost
	}{
		"a slow link":                  {slow, 0, slow, never},
		"overload":                     {400 * time.Millisecond, time.Second, 2 * time.Second, never},
		"a slow follower falls silent": {time.Second, 0, raftTimeout, answerDue + maxLeaderPatience},
		"a fast follower falls silent": {fast, 0, raftTimeout, answerDue + minPatience},
		"silence after an outage":      {2 * maxLeaderPatience, 2 * time.Second, raftTimeout, answerDue + minPatience},
		"silence long after overload":  {2 * time.Second, 2 * time.Minute, raftTimeout, answerDue + minPatience},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, onLost := context.WithCancel(t.Context())
			s := &heartbeatSender{scale: unscaled, onLost: func(uint64) { onLost() }}
			send := func(takes time.Duration) {
				s.send("f", &raft.AppendEntriesRequest{Term: 3}, new(raft.AppendEntriesResponse),
					func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
						if <-time.After(takes); takes == raftTimeout {
							return os.ErrDeadlineExceeded
						}
						return nil
					})
			}
			s.link("f").onAnswer(c.before)
			for start := time.Now(); time.Since(start) < c.calm; <-time.After(localraft.IdleHeartbeatInterval) {
				send(fast)
			}
			ctx, cancel := context.WithTimeout(ctx, never)
			defer cancel()
			start := time.Now()
			go func() {
				for ctx.Err() == nil {
					send(c.now)
				}
			}()
			<-ctx.Done()
			if got := time.Since(start); got != c.want {
				t.Errorf("%s: the follower was kept for %v, want %v", name, got, c.want)
			}
			if s.isLost("f", 4) {
				t.Errorf("%s: the follower is lost before the first heartbeat of the next term", name)
			}
			<-time.After(2 * raftTimeout)
		})
	}
}

// fakeDisk has a write in progress, and reports the terms that it holds and releases.
type fakeDisk struct {
	pending time.Duration
	terms   chan uint64
}

func (d fakeDisk) Latency(time.Time) raftlog.Latency { return raftlog.Latency{Pending: d.pending} }

func (fakeDisk) OnSnapshotRefused(error) {}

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
