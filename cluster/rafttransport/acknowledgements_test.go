package rafttransport

import (
	"maps"
	"testing"

	"github.com/hashicorp/raft"
)

type fakeCommitState struct{ commitIndex, term uint64 }

func (s *fakeCommitState) CommitIndex() uint64 { return s.commitIndex }
func (s *fakeCommitState) CurrentTerm() uint64 { return s.term }

func TestOnlyCommittedEntriesCountAsStored(t *testing.T) {
	t.Parallel()
	state := &fakeCommitState{commitIndex: 5, term: 2}
	a := NewAcknowledgements(state)
	want := func(when string, want map[string]uint64) {
		t.Helper()
		if got := a.Committed(); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	a.onAccepted("b", 2, 9)
	a.onAccepted("c", 2, 3)
	want("before the commit", map[string]uint64{"b": 5, "c": 3})
	state.commitIndex = 7
	a.onCommit()
	// Another leader replaces the entries 8 and 9, and commits its own.
	state.commitIndex, state.term = 12, 3
	a.onAppend(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("c")}, Term: 3, LeaderCommitIndex: 12})
	a.onAppend(&raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("c")}, Term: 3})
	want("under the next leader", map[string]uint64{"b": 7, "c": 12})
}
