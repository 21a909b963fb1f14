package raftlog

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

type campaigner struct{}

func (campaigner) Campaigning() bool          { return true }
func (campaigner) Addr() string               { return "n1" }
func (campaigner) GrowTimeouts(time.Duration) {}

// TestTermAndVoteShareATransaction also reads the result as earlier releases do.
func TestTermAndVoteShareATransaction(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		hooks Hooks
		held  uint64
		votes bool
	}{
		"a candidate":                    {Hooks{Candidate: campaigner{}}, 0, true},
		"a candidate that must not vote": {Hooks{Candidate: campaigner{}, CheckVote: func() error { return ErrEntriesLost }}, 0, false},
		"a granted vote":                 {Hooks{}, 7, true},
		"a refused vote":                 {Hooks{}, 7, false},
		"another term is held":           {Hooks{}, 6, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			stable, err := OpenStable(dir)
			if err != nil {
				t.Fatal(err)
			}
			transactions := func() (id int) {
				stable.db.View(func(tx *bbolt.Tx) error { id = tx.ID(); return nil })
				return id
			}
			s, before := NewStore(raft.NewInmemStore(), stable, stable.Close), transactions()
			s.SetHooks(c.hooks)
			release := s.HoldTerm(c.held)
			err = s.SetUint64([]byte(keyTerm), 7)
			if c.held != 7 && transactions() == before {
				t.Error("Raft is in a term that is neither stored nor held")
			}
			want := ballot{term: 7}
			if c.votes {
				want = ballot{7, 7, "n1"}
				err = errors.Join(err, s.SetUint64([]byte(keyVoteTerm), 7), s.Set([]byte(keyCandidate), []byte("n1")))
			}
			release()
			if got := transactions() - before; got != 1 {
				t.Errorf("got %d transactions, want 1", got)
			}
			if err := errors.Join(err, stable.CheckVotes(), s.Close()); err != nil {
				t.Fatal(err)
			}
			old, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
			if err != nil {
				t.Fatal(err)
			}
			defer old.Close()
			term, _ := old.GetUint64([]byte(keyTerm))
			voteTerm, _ := old.GetUint64([]byte(keyVoteTerm))
			candidate, _ := old.Get([]byte(keyCandidate))
			if got := (ballot{term, voteTerm, string(candidate)}); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
