package rafttransport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestHeartbeatPace(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name             string
		active           bool
		libraryGap, want time.Duration
	}{
		{"an idle leader waits for the next tick", false, 60 * ms, 200 * ms},
		{"a late heartbeat is not delayed further", false, 210 * ms, 210 * ms},
		{"an active leader keeps the library's pace", true, 60 * ms, 60 * ms},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newIdlePacer(200*ms, func() {})
				<-time.After(idleAfter)
				p.delayHeartbeat("a")
				previous := time.Now()
				if c.active {
					p.markActive()
				}
				<-time.After(c.libraryGap)
				p.delayHeartbeat("a")
				if got := time.Since(previous); got != c.want {
					t.Errorf("time between heartbeats: got %s, want %s", got, c.want)
				}
			})
		})
	}
}

func TestIdleLeaderSkipsRepeatedAppends(t *testing.T) {
	for _, c := range []struct {
		name     string
		silence  time.Duration
		commit   uint64
		entries  []*raft.Log
		wantSent bool
	}{
		{"repetition", idleAfter, 0, nil, false},
		{"repetition before the leader is idle", idleAfter / 2, 0, nil, true},
		{"repetition after a long time", idleAppendInterval, 0, nil, true},
		{"new commit index", idleAfter, 10, nil, true},
		{"new entry", idleAfter, 0, commandLogs(3, 11), true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, follower, p := newTestPipeline(t)
				p.pacer = newIdlePacer(time.Second, func() {})
				<-time.After(c.silence)
				args := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 2, Entries: c.entries, LeaderCommitIndex: c.commit}
				_, err := p.AppendEntries(args, new(raft.AppendEntriesResponse))
				if sent := len(follower.sent) == 2; err != nil || sent != c.wantSent {
					t.Errorf("sent: got %v (%v), want %v", sent, err, c.wantSent)
				}
			})
		})
	}
}

func TestNewEntriesEndTheIdlePause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, _, p := newTestPipeline(t)
		p.pacer = newIdlePacer(time.Second, func() {})
		<-time.After(idleAfter)
		start := time.Now()
		time.AfterFunc(time.Second, func() { Transport{sender: sender, pacer: p.pacer}.BeforeAppend(commandLogs(3, 11)) })
		p.AppendEntries(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 2}, new(raft.AppendEntriesResponse))
		if got := time.Since(start); got != time.Second {
			t.Errorf("the repeated append paused for %s, want 1s", got)
		}
	})
}
