package rafttransport

import (
	"maps"
	"sync"

	"github.com/hashicorp/raft"
)

// Acknowledgements records up to which index other members have stored committed entries. A leader
// learns that from the responses of its followers, and a follower from the commit index of its
// leader. Committed entries are never truncated, so a member that returns with a shorter log has
// lost data, for example to an older copy of its data directory.
//
// It is safe for concurrent use. A nil Acknowledgements records nothing.
type Acknowledgements struct {
	raft CommitState

	mu        sync.Mutex
	matches   map[raft.ServerID]match // of followers, until the entry is committed
	committed map[string]uint64       // by node ID
}

// CommitState is the part of localraft.Handle that Acknowledgements needs.
type CommitState interface {
	CommitIndex() uint64
	CurrentTerm() uint64
}

// match is the index up to which a follower has the log of the leader of term.
type match struct{ term, index uint64 }

// NewAcknowledgements returns an empty record.
func NewAcknowledgements(r CommitState) *Acknowledgements {
	return &Acknowledgements{raft: r, matches: map[raft.ServerID]match{}, committed: map[string]uint64{}}
}

// Committed returns the last committed index that each member is known to have stored, by node ID.
func (a *Acknowledgements) Committed() map[string]uint64 {
	a.onCommit()
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.committed)
}

// onAccepted records that a follower has the log of the leader of term up to index.
func (a *Acknowledgements) onAccepted(follower raft.ServerID, term, index uint64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	old := a.matches[follower]
	if term > old.term || (term == old.term && index > old.index) {
		a.matches[follower] = match{term, index}
	}
	a.advance()
}

// onCommit is called after the commit index has grown.
func (a *Acknowledgements) onCommit() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advance()
}

// advance moves the committed part of each match to a.committed. The caller holds a.mu.
func (a *Acknowledgements) advance() {
	// The term is read last. In a later term, the commit index can refer to other entries.
	commitIndex, term := a.raft.CommitIndex(), a.raft.CurrentTerm()
	for id, m := range a.matches {
		if m.term == term {
			a.committed[string(id)] = max(a.committed[string(id)], min(m.index, commitIndex))
		}
		if m.term != term || m.index <= commitIndex {
			delete(a.matches, id)
		}
	}
}

// onAppend records the commit index of a leader, which commits only entries that it has stored.
func (a *Acknowledgements) onAppend(q *raft.AppendEntriesRequest) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if q.LeaderCommitIndex > a.committed[string(q.ID)] {
		a.committed[string(q.ID)] = q.LeaderCommitIndex
	}
}

// endOf returns the index up to which a follower has the leader's log after it has accepted q.
func endOf(q *raft.AppendEntriesRequest) uint64 { return q.PrevLogEntry + uint64(len(q.Entries)) }
