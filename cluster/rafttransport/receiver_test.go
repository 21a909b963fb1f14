package rafttransport

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/replica"
)

// TestHeartbeatsWhileInstalling: while a snapshot blocks the main loop, the node answers heartbeats
// of the current term and refuses others.
func TestHeartbeatsWhileInstalling(t *testing.T) {
	t.Parallel()
	leader, hasty, follower := openTCP(t, time.Minute), openTCP(t, 300*time.Millisecond), openTCP(t, time.Minute)
	busy := &raftReceiver{
		transport: follower, toRaft: make(chan raft.RPC), replica: replica.New(replica.Config{Logger: hclog.NewNullLogger()}), firstIndex: func() (uint64, error) { return 0, nil },
		currentTerm: func() uint64 { return 7 }, lastIndex: func() uint64 { return 9 }, commitIndex: func() uint64 { return 5 },
	}
	go busy.forwardRequests(t.Context())
	header := func(leader *raft.NetworkTransport) raft.RPCHeader {
		return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("l"), Addr: leader.EncodePeer("l", leader.LocalAddr())}
	}
	beat := func(leader *raft.NetworkTransport, term uint64) error {
		var resp raft.AppendEntriesResponse
		return leader.AppendEntries("f", follower.LocalAddr(), &raft.AppendEntriesRequest{RPCHeader: header(leader), Term: term}, &resp)
	}
	installed := make(chan error, 1)
	go func() {
		var resp raft.InstallSnapshotResponse
		q := &raft.InstallSnapshotRequest{RPCHeader: header(leader), Term: 7, LastLogIndex: 9, LastLogTerm: 6, Size: 5}
		installed <- leader.InstallSnapshot("f", follower.LocalAddr(), q, &resp, strings.NewReader("state"))
	}()
	rpc := <-busy.toRaft
	if err := beat(leader, 7); err != nil {
		t.Errorf("a heartbeat while a snapshot is installed: %v", err)
	}
	if err := beat(leader, 8); err == nil {
		t.Error("a heartbeat of another term was answered")
	}
	io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: 7, Success: true}, nil)
	if err := <-installed; err != nil {
		t.Error(err)
	}
	if err := beat(hasty, 7); err == nil {
		t.Error("nobody reads, and a heartbeat was answered")
	}
}

// TestTrimAppend: Raft receives only the entries after the base, here entry 10 of term 2. An append
// with a different entry 10 contradicts the base.
func TestTrimAppend(t *testing.T) {
	t.Parallel()
	base := raftlog.Position{Index: 10, Term: 2}
	for _, c := range []struct {
		name           string
		prev, prevTerm uint64
		entries        []*raft.Log
		agrees         bool
		left           int
	}{
		{"a heartbeat", 0, 0, nil, true, 0},
		{"all before the end", 3, 1, commandLogs(1, 4, 5), true, 0},
		{"up to the end", 8, 2, commandLogs(2, 9, 10), true, 0},
		{"across the end", 8, 2, commandLogs(2, 9, 10, 11, 12), true, 2},
		{"from the end on", 10, 2, commandLogs(3, 11, 12), true, 2},
		{"behind the end", 11, 3, commandLogs(3, 12), true, 1},
		{"another last entry", 8, 2, commandLogs(3, 9, 10, 11), false, 0},
		{"another entry before the first", 10, 3, commandLogs(3, 11), false, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a := &raft.AppendEntriesRequest{PrevLogEntry: c.prev, PrevLogTerm: c.prevTerm, Entries: c.entries}
			if agrees := trimAppend(base, a); agrees != c.agrees {
				t.Fatalf("it agrees with the snapshot: %t, want %t", agrees, c.agrees)
			}
			if c.agrees && len(a.Entries) != c.left {
				t.Errorf("%d entries are left, want %d", len(a.Entries), c.left)
			}
		})
	}
}
