package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/tokengrove/grove/cluster/seal"
)

// Keys under which Raft stores its term and vote.
const (
	keyTerm      = "CurrentTerm"
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
)

// Stable keeps the term and the vote of a node in raft.db. It implements raft.StableStore.
type Stable struct {
	*raftboltdb.BoltStore
	dir         string
	segmentSize int // the size of one file of the log
	ackFile     *ackFile
	key         seal.DiskKey // encrypts the values, unless it is zero
	accepted    seal.DiskKey // see AcceptKey
	voteTerm    uint64       // the term of the vote being stored; see SetUint64
}

// boltTimeout is how long to wait for another process that has raft.db open.
const boltTimeout = time.Second

// OpenStable opens raft.db in the data directory and locks it against other processes.
func OpenStable(dir string) (*Stable, error) {
	name := filepath.Join(dir, "raft.db")
	if err := checkBolt(name); err != nil {
		return nil, votesLostError(dir, err)
	}
	db, err := raftboltdb.New(raftboltdb.Options{
		Path: name,
		// The freelist is a map, and commits do not write it.
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: boltTimeout},
	})
	if errors.Is(err, bolterrors.ErrIncompatibleValue) { // a key is where a bucket should be
		return nil, votesLostError(dir, fmt.Errorf("%s: %w: %v", name, ErrDamaged, err))
	}
	if err != nil {
		return nil, fmt.Errorf("opening %s (is another grove using it?): %w", name, err)
	}
	rec, err := openAckFile(dir)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening %s: %w", filepath.Join(dir, ackFileName), err), db.Close())
	}
	return &Stable{BoltStore: db, dir: dir, segmentSize: segmentBytes, ackFile: rec}, nil
}

// votesLostError tells the operator how to recover a node that has lost the record of its vote.
func votesLostError(dir string, why error) error {
	return fmt.Errorf("%w. Without this file the node's last vote is unknown. "+
		"Empty the data directory %s so that the node rejoins the cluster", why, dir)
}

// CheckVotes returns an error if the term or the vote in raft.db is older than one that the node
// has acted on: a node that forgets a vote can vote twice, and elect two leaders.
func (s *Stable) CheckVotes() error {
	name := filepath.Join(s.dir, "raft.db")
	term, termErr := s.uint64OrZero(keyTerm)
	voteTerm, voteErr := s.uint64OrZero(keyVoteTerm)
	candidate, err := s.Get([]byte(keyCandidate))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		err = nil
	}
	if err = cmp.Or(termErr, voteErr, err); errors.Is(err, ErrDamaged) {
		return votesLostError(s.dir, err)
	} else if err != nil {
		return err
	}
	switch known := s.ackFile.get(); {
	case term == 0:
		return votesLostError(s.dir, fmt.Errorf("%s: %w: it has no term", name, ErrDamaged))
	case voteTerm > term:
		return votesLostError(s.dir,
			fmt.Errorf("%s: %w: its vote is of term %d, and its term is %d", name, ErrDamaged, voteTerm, term))
	case term < known.term || voteTerm < known.voteTerm:
		return votesLostError(s.dir, fmt.Errorf("%s: %w: it ends at term %d, and the node has been in term %d",
			name, ErrDamaged, term, max(known.term, known.voteTerm)))
	case voteTerm == term && voteTerm == known.voteTerm && crc32.Checksum(candidate, castagnoli) != known.vote:
		// Only a vote of the current term is compared. An older vote does not matter, and a crash
		// may have stored the next candidate without its term.
		return votesLostError(s.dir, fmt.Errorf("%s: %w: the vote of term %d has changed", name, ErrDamaged, voteTerm))
	}
	return nil
}

// ResetAcknowledged clears the ackFile. It is used when the node starts as a new member, which has
// acknowledged nothing.
func (s *Stable) ResetAcknowledged() error { return s.ackFile.reset() }

func (s *Stable) uint64OrZero(key string) (uint64, error) {
	v, err := s.GetUint64([]byte(key))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return 0, nil
	}
	return v, err
}

// SetUint64 implements raft.StableStore. Raft stores the term of a vote and then the candidate, in
// two calls. A crash between them would pair the new term with the previous candidate, which could
// then get this vote too. The term is therefore held back until Set has stored the candidate.
func (s *Stable) SetUint64(key []byte, v uint64) error {
	if string(key) == keyVoteTerm {
		s.voteTerm = v
		return nil
	}
	if err := s.putUint64(key, v); err != nil {
		return err
	}
	if string(key) == keyTerm {
		return s.ackFile.setTerm(v)
	}
	return nil
}

// Set implements raft.StableStore.
func (s *Stable) Set(key, v []byte) error {
	if err := s.put(s.key, key, v); err != nil || string(key) != keyCandidate {
		return err
	}
	if err := s.putUint64([]byte(keyVoteTerm), s.voteTerm); err != nil {
		return err
	}
	return s.ackFile.setVote(s.voteTerm, v)
}

// Close closes raft.db.
func (s *Stable) Close() error { return errors.Join(s.ackFile.close(), s.BoltStore.Close()) }
