package raftlog

import (
	"errors"
	"sync"
	"time"
)

// Raft stores a new term and its vote in that term with three calls. A Store merges them into one
// transaction, because an election waits for each sync on the candidate and again on the voter. As
// without the merge, no vote, request for votes or acknowledgement leaves the node before its term is
// on the disk.

// termRetryInterval is the time between two attempts to store a term.
const termRetryInterval = 100 * time.Millisecond

// heldTerm is the state of Store.HoldTerm.
type heldTerm struct {
	mu       sync.Mutex // held during every write to the stable store
	term     uint64
	unstored bool // Raft is in term, which may not be on the disk
}

// HoldTerm delays the write of term, so that it shares a transaction with the vote. Until release
// has returned, the caller must pass Raft only the request for that vote, and must hold back Raft's
// response.
func (s *Store) HoldTerm(term uint64) (release func()) {
	s.held.mu.Lock()
	defer s.held.mu.Unlock()
	s.held.term = term
	return func() {
		defer s.lockVotes()()
		if s.held.unstored {
			s.storeTerm(term)
		}
		s.held.term = 0
	}
}

func (s *Store) lockVotes() (unlock func()) {
	s.held.mu.Lock()
	s.voting.start()
	return func() {
		s.voting.stop()
		s.held.mu.Unlock()
	}
}

// Get implements raft.StableStore.
func (s *Store) Get(key []byte) ([]byte, error) { return s.stable.Get(key) }

// GetUint64 implements raft.StableStore.
func (s *Store) GetUint64(key []byte) (uint64, error) { return s.stable.GetUint64(key) }

// Set implements raft.StableStore.
func (s *Store) Set(key, val []byte) error {
	defer s.lockVotes()()
	return s.stable.Set(key, val)
}

// SetUint64 implements raft.StableStore. Raft stores a vote before it grants it, so an error here
// withholds the vote.
func (s *Store) SetUint64(key []byte, val uint64) error {
	defer s.lockVotes()()
	switch string(key) {
	case keyTerm:
		s.enterTerm(val)
		return nil
	case keyVoteTerm:
		if err := s.checkVote(); err != nil {
			return err
		}
	}
	return s.stable.SetUint64(key, val)
}

func (s *Store) checkVote() error {
	if s.hooks.CheckVote == nil {
		return nil
	}
	return s.hooks.CheckVote()
}

func (s *Store) enterTerm(term uint64) {
	switch c := s.hooks.Candidate; {
	case c != nil && c.Campaigning():
		s.voteForSelf(c, term)
	case term != 0 && term == s.held.term:
		s.held.unstored = true
		return
	}
	s.storeTerm(term)
}

// Candidate is the part of localraft.Handle that a Store needs for the node's own elections.
type Candidate interface {
	// Campaigning reports whether Raft is a candidate. Raft leaves that state before it adopts the
	// term of another node.
	Campaigning() bool
	// Addr is the name under which Raft votes for this node.
	Addr() string
	// GrowTimeouts gives the election at least the time d.
	GrowTimeouts(d time.Duration)
}

// voteForSelf stores a candidate's vote for itself before Raft does, so that the vote and the new
// term share a transaction. It ignores a failure, because Raft's own attempt to store the vote then
// reports the error.
func (s *Store) voteForSelf(c Candidate, term uint64) {
	start := time.Now()
	if s.checkVote() == nil && errors.Join(
		s.stable.SetUint64([]byte(keyVoteTerm), term), s.stable.Set([]byte(keyCandidate), []byte(c.Addr())),
	) == nil {
		c.GrowTimeouts(3 * time.Since(start)) // time for this write, for a voter's write, and a margin
	}
}

// storeTerm retries until it succeeds or the node closes. Raft would panic on an error, for example
// on a full disk.
func (s *Store) storeTerm(term uint64) {
	s.held.unstored = false
	for {
		err := s.stable.SetUint64([]byte(keyTerm), term)
		if err == nil {
			return
		}
		s.failures.set(err)
		select {
		case <-time.After(termRetryInterval):
		case <-s.hooks.Closing:
			return // this node sends no more messages in the new term
		}
	}
}
