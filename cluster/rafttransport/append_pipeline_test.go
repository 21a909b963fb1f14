package rafttransport

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// fakePipeline is the library's pipeline, whose follower answers when the test says so.
type fakePipeline struct {
	sent    []*raft.AppendEntriesRequest
	answers chan raft.AppendFuture
}

// AppendEntries implements raft.AppendPipeline.
func (w *fakePipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	w.sent = append(w.sent, args)
	return &fakeAppend{pendingAppend{time.Now(), args, resp}, nil}, nil
}

// Consumer implements raft.AppendPipeline.
func (w *fakePipeline) Consumer() <-chan raft.AppendFuture { return w.answers }

// Close implements raft.AppendPipeline.
func (*fakePipeline) Close() error { return nil }

// fakeAppend is one request of a fakePipeline.
type fakeAppend struct {
	pendingAppend
	err error
}

// Error implements raft.AppendFuture.
func (s *fakeAppend) Error() error { return s.err }

// respond delivers the follower's response to request i.
func (w *fakePipeline) respond(i int, resp raft.AppendEntriesResponse, err error) {
	w.answers <- &fakeAppend{pendingAppend{time.Now(), w.sent[i], &resp}, err}
}

// commandLogs makes commands of one byte.
func commandLogs(term uint64, indexes ...uint64) []*raft.Log {
	var logs []*raft.Log
	for _, i := range indexes {
		logs = append(logs, &raft.Log{Index: i, Term: term, Type: raft.LogCommand, Data: []byte{1}})
	}
	return logs
}

// newTestPipeline is a pipeline in term 3 whose follower has everything up to 10.
func newTestPipeline(t *testing.T) (*parallelSender, *fakePipeline, *appendPipeline) {
	t.Helper()
	a, w := newParallelSender(func() uint64 { return 9 }), &fakePipeline{answers: make(chan raft.AppendFuture)}
	p := newAppendPipeline(w, a)
	t.Cleanup(func() { p.Close() })
	appendAsRaft(t, p, 10, 2)
	w.respond(0, raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
	if f := <-p.Consumer(); !f.Response().Success {
		t.Fatal("the first request was refused")
	}
	return a, w, p
}

// appendAsRaft calls AppendEntries as Raft would.
func appendAsRaft(t *testing.T, p *appendPipeline, prev, prevTerm uint64, logs ...*raft.Log) {
	t.Helper()
	args := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("l")}, Term: 3, PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: logs}
	if _, err := p.AppendEntries(args, new(raft.AppendEntriesResponse)); err != nil {
		t.Error(err)
	}
}

// nextResponse returns the next response for Raft, or nil. Under synctest the timeout fires only
// when all goroutines are blocked.
func nextResponse(p *appendPipeline) raft.AppendFuture {
	select {
	case f := <-p.Consumer():
		return f
	case <-time.After(50 * time.Millisecond):
		return nil
	}
}

// TestParallelSend: an entry goes to the follower once, before Raft asks for that, and Raft is told
// only when it asks.
func TestParallelSend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testParallelSend)
}

func testParallelSend(t *testing.T) {
	a, w, p := newTestPipeline(t)
	first, second := commandLogs(3, 11, 12), commandLogs(3, 13)
	a.sendParallel(first)
	a.sendParallel(second)
	if len(w.sent) != 3 {
		t.Fatalf("%d requests, want 3", len(w.sent))
	}
	if r := w.sent[1]; r.Term != 3 || string(r.ID) != "l" || r.PrevLogEntry != 10 || r.PrevLogTerm != 2 || r.LeaderCommitIndex != 9 || !slices.Equal(r.Entries, first) {
		t.Errorf("the first: %+v", r)
	}
	if r := w.sent[2]; r.PrevLogEntry != 12 || r.PrevLogTerm != 3 || !slices.Equal(r.Entries, second) {
		t.Errorf("the second: %+v", r)
	}
	yes := raft.AppendEntriesResponse{Term: 3, Success: true}
	w.respond(1, yes, nil)
	if f := nextResponse(p); f != nil {
		t.Errorf("Raft was told of what it had not asked for: %+v", f.Request())
	}
	appendAsRaft(t, p, 10, 2, first[0]) // split differently than they were sent
	appendAsRaft(t, p, 11, 3, first[1], second[0])
	if f := nextResponse(p); f == nil || len(f.Request().Entries) != 1 || !f.Response().Success || f.Response().Term != 3 {
		t.Errorf("the answer that was there: %+v", f)
	}
	if f := nextResponse(p); f != nil {
		t.Error("Raft was told that the follower has an entry which it has not acknowledged")
	}
	w.respond(2, yes, nil)
	if f := nextResponse(p); f == nil || len(f.Request().Entries) != 2 || !f.Response().Success {
		t.Errorf("the answer that it waited for: %+v", f)
	}
	if len(w.sent) != 3 {
		t.Errorf("%d requests, want 3: something was sent twice", len(w.sent))
	}
}

// TestParallelSendRejected: Raft receives any rejection as the response to its own request.
func TestParallelSendRejected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		resp raft.AppendEntriesResponse
		err  error
	}{
		"a newer term":        {raft.AppendEntriesResponse{Term: 5}, nil},
		"another log":         {raft.AppendEntriesResponse{Term: 3, LastLog: 4}, nil},
		"a broken connection": {raft.AppendEntriesResponse{Success: true}, errors.New("reset")},
	} {
		t.Run(name, withFakeTime(func(t *testing.T) {
			a, w, p := newTestPipeline(t)
			logs := commandLogs(3, 11)
			a.sendParallel(logs)
			w.respond(1, c.resp, c.err)
			appendAsRaft(t, p, 10, 2, logs...)
			want := c.resp
			want.Success = false
			if f := nextResponse(p); f == nil || f.Response().Success || f.Response().Term != want.Term || f.Response().LastLog != want.LastLog {
				t.Errorf("got %+v, want %+v", f, want)
			}
			a.sendParallel(commandLogs(3, 12))
			if len(w.sent) != 2 {
				t.Error("something was sent ahead to a follower that has refused")
			}
		}))
	}
}

// TestCommitIndexIsSent: a new commit index is sent once without waiting for an entry, and Raft
// does not see the response.
func TestCommitIndexIsSent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, w, p := newTestPipeline(t)
		for range 2 {
			a.scheduleCommitIndex()
			time.Sleep(2 * commitDelay)
			synctest.Wait()
			if len(w.sent) != 2 {
				t.Fatalf("%d requests, want 2", len(w.sent))
			}
		}
		if r := w.sent[1]; r.Term != 3 || r.PrevLogEntry != 10 || r.PrevLogTerm != 2 || r.LeaderCommitIndex != 9 || len(r.Entries) != 0 {
			t.Errorf("sent %+v", r)
		}
		w.respond(1, raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
		if f := nextResponse(p); f != nil {
			t.Errorf("Raft was told of what it had not asked for: %+v", f.Request())
		}
	})
}

// TestNotSentInParallel: entries that do not follow the last sent one, or could block Raft's main
// loop, are sent only when Raft requests it.
func TestNotSentInParallel(t *testing.T) {
	t.Parallel()
	large := commandLogs(3, 11)
	large[0].Data = make([]byte, maxParallelBytes)
	other := commandLogs(3, 11)
	other[0].Type = raft.LogConfiguration
	for name, logs := range map[string][]*raft.Log{"a gap": commandLogs(3, 12), "another term": commandLogs(4, 11), "too large": large, "a configuration": other} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, w, p := newTestPipeline(t)
			a.sendParallel(logs)
			if len(w.sent) != 1 {
				t.Error("it was sent")
			}
			appendAsRaft(t, p, 10, 2, logs...)
			if len(w.sent) != 2 {
				t.Error("it was not sent when Raft asked for it")
			}
		})
	}
	t.Run("too many", func(t *testing.T) {
		t.Parallel()
		a, w, p := newTestPipeline(t)
		for i := range uint64(2 * maxParallelRequests) {
			a.sendParallel(commandLogs(3, 11+i))
		}
		if len(w.sent) != 1+maxParallelRequests {
			t.Errorf("%d were sent ahead of answers, want %d", len(w.sent)-1, maxParallelRequests)
		}
		appendAsRaft(t, p, 10, 2, commandLogs(3, 11, 12, 13, 14, 15, 16)...)
		if len(w.sent) != 2+maxParallelRequests {
			t.Error("what was left was not sent when Raft asked for it")
		}
	})
	// The large append may have filled the socket buffer.
	t.Run("behind a large append", func(t *testing.T) {
		t.Parallel()
		a, w, p := newTestPipeline(t)
		own := commandLogs(3, 11)
		own[0].Data = make([]byte, maxParallelBytes)
		appendAsRaft(t, p, 10, 2, own...)
		a.sendParallel(commandLogs(3, 12))
		if len(w.sent) != 2 {
			t.Error("it was sent, and could keep Raft's main loop waiting")
		}
	})
	t.Run("closed", func(t *testing.T) {
		t.Parallel()
		a, w := newParallelSender(func() uint64 { return 9 }), &fakePipeline{answers: make(chan raft.AppendFuture)}
		p := newAppendPipeline(w, a)
		appendAsRaft(t, p, 10, 2)
		p.Close()
		a.sendParallel(commandLogs(3, 11))
		if len(w.sent) != 1 {
			t.Error("something was sent to a pipeline that is closed")
		}
	})
}

// brokenPipeline is a pipeline whose connection has ended.
type brokenPipeline struct{ fakePipeline }

// AppendEntries implements raft.AppendPipeline.
func (*brokenPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	return nil, errors.New("reset")
}

// TestBrokenPipeline: Raft gives the pipeline up because of a refusal, and never because of an
// error.
func TestBrokenPipeline(t *testing.T) {
	t.Parallel()
	p := newAppendPipeline(&brokenPipeline{fakePipeline{answers: make(chan raft.AppendFuture)}}, nil)
	defer p.Close()
	appendAsRaft(t, p, 10, 2, commandLogs(3, 11)...)
	if f := <-p.Consumer(); f.Response().Success || f.Response().Term != 0 {
		t.Errorf("Raft was told %+v, want a refusal", f.Response())
	}
}

// withFakeTime runs a test in a synctest bubble.
func withFakeTime(test func(t *testing.T)) func(t *testing.T) {
	return func(t *testing.T) { synctest.Test(t, test) }
}

func TestPipelineEndsForAFollowerFarBehind(t *testing.T) {
	for backlog, wantEnd := range map[uint64]bool{maxPipelineBacklog: false, maxPipelineBacklog + 1: true} {
		synctest.Test(t, func(t *testing.T) {
			_, _, p := newTestPipeline(t)
			args := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 2, Entries: commandLogs(3, 11), LeaderCommitIndex: 11 + backlog}
			if _, err := p.AppendEntries(args, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
			f := nextResponse(p)
			if ended := f != nil && !f.Response().Success; ended != wantEnd {
				t.Errorf("%d entries behind: pipeline ended: got %v, want %v", backlog, ended, wantEnd)
			}
		})
	}
}
