package rafttransport

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/snapshotstore"
)

// TestSnapshotBeforeTheEndOfTheLog reproduces hashicorp/raft #697: a follower gets a snapshot that
// ends before its log does. The test acts as a leader with entries 1-10 of term 1, 11-20 of term 2
// and 21-25 of term 3. Regardless of its own tail, the follower must accept the entries after the
// snapshot and apply each once.
func TestSnapshotBeforeTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	const ends = 15 // the snapshot
	for _, c := range []struct {
		name         string
		tail         uint64 // term of the follower's entries 11 to 20
		commit       uint64 // the follower's commit index before the snapshot
		from         uint64 // the leader continues after this entry
		withBoundary bool   // use raftlog.BoundaryLog instead of the plain store
		want         bool
	}{
		{"a tail that contradicts it", 1, 10, ends, true, true},
		{"a tail that contradicts it, without BoundaryLog", 1, 10, ends, false, false},
		{"a tail that belongs there", 2, 10, 20, true, true},
		{"a tail that belongs there, sent again", 2, 10, ends, true, true},
		{"a tail that belongs there, sent again, without BoundaryLog", 2, 10, ends, false, false},
		{"a state that is newer", 2, 18, 20, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := newTestFollower(t, c.withBoundary, raftlog.Hooks{})
			f.append(1, 0, leaderEntries(1, 10, 0), 10)
			f.append(2, 10, leaderEntries(11, 20, c.tail), c.commit)
			f.state.await(t, c.commit)
			f.install(3, ends)
			if got := f.append(3, c.from, leaderEntries(c.from+1, 25, 0), 25); got != c.want {
				t.Fatalf("what comes after the snapshot was accepted: %t, want %t", got, c.want)
			}
			if c.want {
				f.state.await(t, 25)
			}
		})
	}
}

// TestVoteAfterASnapshot: a follower has a snapshot that ends at entry 15 of term 2, and behind it
// entries of term 1 that no leader has replaced yet. A candidate that has only those lacks entries
// which are committed, and gets no vote.
func TestVoteAfterASnapshot(t *testing.T) {
	t.Parallel()
	f := newTestFollower(t, true, raftlog.Hooks{})
	f.append(1, 0, leaderEntries(1, 10, 0), 10)
	f.append(1, 10, leaderEntries(11, 20, 1), 10)
	f.install(3, 15)
	if f.vote(4, 20, 1) {
		t.Error("a candidate without the end of the snapshot got a vote")
	}
	if !f.vote(5, 15, 2) {
		t.Error("a candidate that ends where the snapshot does got no vote")
	}
}

func TestCandidateVotesAfterASnapshot(t *testing.T) {
	t.Parallel()
	f := newTestFollower(t, true, raftlog.Hooks{})
	f.append(2, 0, leaderEntries(1, 10, 0), 10)
	campaign := &raft.TimeoutNowRequest{RPCHeader: f.header()} // in term 3
	if err := f.leader.TimeoutNow("f", f.at, campaign, new(raft.TimeoutNowResponse)); err != nil {
		t.Fatal(err)
	}
	f.install(3, 15)
	if !isCandidateWithLeader(f.raft.Load()) {
		t.Fatal("the library no longer needs forgetStaleLeader")
	}
	f.leader = openTCP(t, time.Minute)
	if !f.vote(4, 15, 2) {
		t.Error("another node got no vote")
	}
}

// leaderEntryTerm is the term of the leader's entries.
func leaderEntryTerm(i uint64) uint64 {
	switch {
	case i == 0:
		return 0
	case i <= 10:
		return 1
	case i <= 20:
		return 2
	}
	return 3
}

// leaderEntries makes entries, of the leader's terms if term is 0.
func leaderEntries(first, last, term uint64) (ls []*raft.Log) {
	for i := first; i <= last; i++ {
		l := &raft.Log{Index: i, Term: term, Type: raft.LogCommand}
		if term == 0 {
			l.Term = leaderEntryTerm(i)
		}
		l.Data = fmt.Appendf(nil, "%d.%d ", i, l.Term)
		ls = append(ls, l)
	}
	return ls
}

// stateText returns the state of a recordingFSM after applying ls.
func stateText(ls []*raft.Log) string {
	var b strings.Builder
	for _, l := range ls {
		b.Write(l.Data)
	}
	return b.String()
}

// recordingFSM records the entries that it applies.
type recordingFSM struct {
	raft.FSM // nil: the tests take no snapshots
	mu       sync.Mutex
	text     string
}

// ApplyBatch implements raft.BatchingFSM.
func (s *recordingFSM) ApplyBatch(ls []*raft.Log) []any {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text += stateText(ls)
	return make([]any, len(ls))
}

// await waits until the state is that of the leader's entry last.
func (s *recordingFSM) await(t *testing.T, last uint64) {
	t.Helper()
	want, got := stateText(leaderEntries(1, last, 0)), ""
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
		s.mu.Lock()
		got = s.text
		s.mu.Unlock()
		if got == want {
			return
		}
	}
	t.Fatalf("the state is %q, want %q", got, want)
}

// boundaryFSM reports the end of each restored snapshot to a BoundaryLog, as the replica does.
type boundaryFSM struct {
	*recordingFSM
	join func(raftlog.Position) error
}

// Restore implements raft.FSM.
func (s boundaryFSM) Restore(r io.ReadCloser) error {
	defer r.Close()
	if end, ok := snapshotstore.EndOf(r); !ok {
		return fmt.Errorf("%T does not say where it ends", r)
	} else if err := s.join(end); err != nil {
		return err
	}
	b, err := io.ReadAll(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = string(b)
	return err
}

// baseReplica is a replica with a base that the test sets.
type baseReplica struct {
	Replica
	base atomic.Pointer[raftlog.Position]
}

func (r *baseReplica) Base() *raftlog.Position { return r.base.Load() }

// testFollower is one node of the library on Grove's log, and the link of a leader to it.
type testFollower struct {
	*testing.T
	disk   *faultyLog
	state  *recordingFSM
	leader *raft.NetworkTransport
	at     raft.ServerAddress
	raft   atomic.Pointer[raft.Raft]
}

func newTestFollower(t *testing.T, withBoundary bool, hooks raftlog.Hooks) *testFollower {
	disk, store := openFaultyStore(t)
	store.SetHooks(hooks)
	t.Cleanup(func() { store.Close() })
	files, err := snapshotstore.Open(t.TempDir(), 2, seal.DiskKey{}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	net, log := openTCP(t, time.Minute), raftlog.NewBoundaryLog(store, hclog.NewNullLogger())
	f := &testFollower{T: t, disk: disk, state: &recordingFSM{}, leader: openTCP(t, time.Minute), at: net.LocalAddr()}
	rep := &baseReplica{Replica: replica.New(replica.Config{Logger: hclog.NewNullLogger()})}
	state, logs := boundaryFSM{f.state, func(end raftlog.Position) error { rep.base.Store(&end); return log.SetBoundary(end) }}, raft.LogStore(log)
	if !withBoundary {
		state.join, logs = func(raftlog.Position) error { return nil }, store
	}
	c := raft.DefaultConfig()
	c.LocalID, c.Logger = "f", hclog.NewNullLogger()
	c.HeartbeatTimeout, c.ElectionTimeout = time.Hour, time.Hour // never campaigns
	none := func() uint64 { return 0 }
	in := &raftReceiver{transport: net, disk: store, toRaft: make(chan raft.RPC), replica: rep, firstIndex: store.FirstIndex, currentTerm: func() uint64 { return 3 }, lastIndex: none, commitIndex: none, silence: raftTimeout}
	in.hasStaleLeader = func() bool { return isCandidateWithLeader(f.raft.Load()) }
	trans := Transport{NetworkTransport: net, receiver: in}
	go in.forwardRequests(t.Context())
	r, err := raft.NewRaft(c, state, logs, store, files, trans)
	if err != nil {
		t.Fatal(err)
	}
	f.raft.Store(r)
	t.Cleanup(func() { r.Shutdown().Error() })
	return f
}

func (f *testFollower) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("l"), Addr: f.leader.EncodePeer("l", f.leader.LocalAddr())}
}

// append sends entries that come after prev, as the leader of term.
func (f *testFollower) append(term, prev uint64, ls []*raft.Log, commit uint64) bool {
	f.Helper()
	rq := &raft.AppendEntriesRequest{RPCHeader: f.header(), Term: term, PrevLogEntry: prev, PrevLogTerm: leaderEntryTerm(prev), Entries: ls, LeaderCommitIndex: commit}
	var rs raft.AppendEntriesResponse
	if err := f.leader.AppendEntries("f", f.at, rq, &rs); err != nil {
		f.Fatal(err)
	}
	return rs.Success
}

// vote asks for a vote, with a log that ends at an entry.
func (f *testFollower) vote(term, last, lastTerm uint64) bool {
	f.Helper()
	var rs raft.RequestVoteResponse
	if err := f.leader.RequestVote("f", f.at, &raft.RequestVoteRequest{RPCHeader: f.header(), Term: term, LastLogIndex: last, LastLogTerm: lastTerm}, &rs); err != nil {
		f.Fatal(err)
	}
	return rs.Granted
}

// install sends a snapshot of the leader's first entries.
func (f *testFollower) install(term, last uint64) {
	f.Helper()
	state := stateText(leaderEntries(1, last, 0))
	members := raft.Configuration{Servers: []raft.Server{{ID: "l", Address: f.leader.LocalAddr()}, {ID: "f", Address: f.at}}}
	rq := &raft.InstallSnapshotRequest{
		RPCHeader: f.header(), SnapshotVersion: raft.SnapshotVersionMax, Term: term, LastLogIndex: last, LastLogTerm: leaderEntryTerm(last),
		Configuration: raft.EncodeConfiguration(members), ConfigurationIndex: 1, Size: int64(len(state)),
	}
	var rs raft.InstallSnapshotResponse
	if err := f.leader.InstallSnapshot("f", f.at, rq, &rs, strings.NewReader(state)); err != nil || !rs.Success {
		f.Fatalf("the snapshot was refused: %v", err)
	}
}
