package rafttransport

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestSlowFollowerGetsOneAppendAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, w, p := newTestPipeline(t)
		p.extend = func(args *raft.AppendEntriesRequest) { args.Entries = append(args.Entries, commandLogs(3, 14)...) }
		answerAfter := func(d time.Duration) {
			<-time.After(d)
			w.respond(len(w.sent)-1, raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
			synctest.Wait()
		}
		wantSent := func(when string, want uint64) {
			t.Helper()
			synctest.Wait()
			if got := endOf(w.sent[len(w.sent)-1]); got != want {
				t.Fatalf("%s: got the entries up to %d, want %d", when, got, want)
			}
		}
		a.sendParallel(commandLogs(3, 11))
		answerAfter(time.Second)
		a.sendParallel(commandLogs(3, 12))
		a.sendParallel(commandLogs(3, 13))
		go appendAsRaft(t, p, 12, 3, commandLogs(3, 13)...)
		wantSent("during a slow append", 12)
		answerAfter(time.Second)
		wantSent("after a slow append", 14)
		answerAfter(time.Millisecond)
		a.sendParallel(commandLogs(3, 15))
		a.sendParallel(commandLogs(3, 16))
		wantSent("after a fast append", 16)
	})
}

type resetPipeline struct{ raft.AppendPipeline }

func (resetPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	return nil, net.ErrClosed
}

func TestRaftDoesNotWaitForAnAppendThatWasNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, w, p := newTestPipeline(t)
		synctest.Wait()
		p.AppendPipeline, p.inflight.lastAppend = resetPipeline{w}, time.Second
		a.sendParallel(commandLogs(3, 11))
		start := time.Now()
		args := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 3, Entries: commandLogs(3, 11)}
		f, _ := p.AppendEntries(args, new(raft.AppendEntriesResponse))
		if waited := time.Since(start); waited > 0 || f.Response().Success {
			t.Errorf("got %+v after %v, want a rejection at once", f.Response(), waited)
		}
	})
}

func TestFewAppendsWaitAtANearbyFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, w, p := newTestPipeline(t)
		go func() {
			for prev := uint64(10); prev <= 10+maxRequestsAtFollower; prev++ {
				appendAsRaft(t, p, prev, 3, commandLogs(3, prev+1)...)
			}
		}()
		if synctest.Wait(); len(w.sent) != 1+maxRequestsAtFollower {
			t.Errorf("got %d unanswered appends, want %d", len(w.sent)-1, maxRequestsAtFollower)
		}
		w.respond(1, raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
		if synctest.Wait(); len(w.sent) != 2+maxRequestsAtFollower {
			t.Error("an answer has made no room for the next append")
		}
	})
}
