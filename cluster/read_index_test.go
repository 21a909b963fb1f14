package cluster

import (
	"context"
	"encoding/binary"
	"testing"
)

// TestReadIndexOfAnotherTerm: a follower in another term than the leader proves nothing.
func TestReadIndexOfAnotherTerm(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	if _, err := n.reads.ServeReadIndex(context.Background(), []byte("short")); err == nil {
		t.Error("a malformed question was answered")
	}
	before := n.raft.Get().CommitIndex()
	b, err := n.reads.ServeReadIndex(context.Background(), binary.BigEndian.AppendUint64(nil, 99))
	if err != nil || binary.BigEndian.Uint64(b) < before || binary.BigEndian.Uint64(b) > n.raft.Get().CommitIndex() {
		t.Errorf("a leader that is a majority alone: %x, %v", b, err)
	}
	term := n.raft.Get().CurrentTerm()
	if n.raft.LeadsInTerm(term + 1) {
		t.Error("the node says that it leads in a term to come")
	}
	servers, need := n.raft.OtherVoters()
	if len(servers) != 0 || need != 0 {
		t.Errorf("%d other voters, %d needed; want none", len(servers), need)
	}
	if got, err := n.reads.ServeTerm(context.Background(), nil); err != nil || binary.BigEndian.Uint64(got) != term {
		t.Errorf("term %x, %v", got, err)
	}
}
