package rafttransport

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// TestPipelineAfterRejection: a leader that has stopped reading responses after a rejection can
// still send and close.
func TestPipelineAfterRejection(t *testing.T) {
	t.Parallel()
	leader, follower := Transport{NetworkTransport: openTCP(t, time.Minute)}, openTCP(t, time.Minute)
	go func() {
		for {
			select {
			case rpc := <-follower.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: 2}, nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	p, err := leader.AppendEntriesPipeline("follower", follower.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		for range 50 {
			if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, new(raft.AppendEntriesResponse)); err != nil {
				done <- err
				return
			}
		}
		done <- p.Close()
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(2 * time.Minute):
		t.Fatal("the leader is stuck")
	}
}

func TestTransferToASilentNodeEndsBeforeItsRequest(t *testing.T) {
	t.Parallel()
	leader, silent := Transport{NetworkTransport: openTCP(t, time.Minute)}, openTCP(t, time.Minute)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := leader.AskToCampaign(ctx, raft.Server{ID: "silent", Address: silent.LocalAddr()}); err != ctx.Err() {
		t.Errorf("got %v, want %v", err, ctx.Err())
	}
}

// TestCommitIndexOfAnAppend: no append that leaves a node has a commit index beyond its last entry,
// whichever way it takes.
func TestCommitIndexOfAnAppend(t *testing.T) {
	t.Parallel()
	args := func(prev uint64, entries ...*raft.Log) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: prev, PrevLogTerm: 3, Entries: entries, LeaderCommitIndex: 12}
	}
	for _, c := range []struct {
		name string
		args *raft.AppendEntriesRequest
		want uint64
	}{
		{"no entries, behind", args(10), 10},
		{"no entries, at the commit index", args(12), 12},
		{"entries that end before the commit index", args(9, commandLogs(3, 10, 11)...), 11},
		{"entries beyond the commit index", args(11, commandLogs(3, 12, 13)...), 12},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			got := make(chan uint64, 1)
			leader, follower := Transport{NetworkTransport: openTCP(t, time.Minute)}, openTCP(t, time.Minute)
			go func() {
				rpc := <-follower.Consumer()
				got <- rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex
				rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
			}()
			single := *c.args
			if err := leader.AppendEntries("f", follower.LocalAddr(), &single, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
			if got := <-got; got != c.want {
				t.Errorf("a single append has commit index %d, want %d", got, c.want)
			}
			w := &fakePipeline{answers: make(chan raft.AppendFuture)}
			p := newAppendPipeline(w, nil)
			defer p.Close()
			if _, err := p.AppendEntries(c.args, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
			if got := w.sent[0].LeaderCommitIndex; got != c.want {
				t.Errorf("an append of the pipeline has commit index %d, want %d", got, c.want)
			}
		})
	}
}

// TestEntriesOfAFormerLeader: a follower does not apply entries of its log that no append of the
// leader covers, regardless of the commit index. A leader of an earlier release sends one
// that can be too high.
func TestEntriesOfAFormerLeader(t *testing.T) {
	t.Parallel()
	f := newTestFollower(t, true, raftlog.Hooks{})
	f.append(1, 0, leaderEntries(1, 10, 0), 10)
	f.append(1, 10, leaderEntries(11, 12, 1), 10) // never committed
	if !f.append(3, 10, nil, 12) {
		t.Fatal("an append without entries was refused")
	}
	if !f.append(3, 10, leaderEntries(11, 25, 0), 25) {
		t.Fatal("the entries of the leader were refused")
	}
	f.state.await(t, 25)
}

// openTCP opens a transport of the library.
func openTCP(t *testing.T, timeout time.Duration) *raft.NetworkTransport {
	t.Helper()
	n, err := raft.NewTCPTransport("127.0.0.1:0", nil, 2, timeout, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return n
}

// TestIneligibleNodeRequestsNoVotes covers votes and pre-votes.
func TestIneligibleNodeRequestsNoVotes(t *testing.T) {
	t.Parallel()
	why := errors.New("a wrong clock")
	tr := Transport{candidacyError: func() error { return why }} // would panic if it sent anything
	if err := tr.RequestVote("a", "a:1", new(raft.RequestVoteRequest), nil); !errors.Is(err, why) {
		t.Errorf("a vote was asked for: %v", err)
	}
	if err := tr.RequestPreVote("a", "a:1", new(raft.RequestPreVoteRequest), nil); !errors.Is(err, why) {
		t.Errorf("a pre-vote was asked for: %v", err)
	}
}

// TestSnapshotTimeout: the time that the transfer of a snapshot may take grows with its size; that
// of any other message does not.
func TestSnapshotTimeout(t *testing.T) {
	t.Parallel()
	const short = time.Second
	for name, c := range map[string]struct {
		size int64
		ok   bool
	}{"small": {1, false}, "large": {400 * snapshotTimeoutScale, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader, follower := openTCP(t, short), openTCP(t, short)
			leader.TimeoutScale = snapshotTimeoutScale
			gaveUp := make(chan struct{})
			defer close(gaveUp)
			go func() {
				rpc := <-follower.Consumer()
				wait := 2 * short
				if !c.ok {
					// Long enough that the timeout fires first, even on a busy machine.
					wait = time.Minute
				}
				select {
				case <-time.After(wait):
					rpc.Respond(&raft.InstallSnapshotResponse{Success: true}, nil)
				case <-gaveUp:
				}
			}()
			req, resp := &raft.InstallSnapshotRequest{Term: 1, Size: c.size}, new(raft.InstallSnapshotResponse)
			err := leader.InstallSnapshot("follower", follower.LocalAddr(), req, resp, strings.NewReader(""))
			if (err == nil) != c.ok {
				t.Errorf("a snapshot of %d bytes that takes longer than the time-out: %v", c.size, err)
			}
		})
	}
}

// Raft finds these optional interfaces by type assertions.
var _, _ = raft.WithPreVote(Transport{}), raft.WithClose(Transport{})
