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

	"github.com/tokengrove/grove/cluster/disk"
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
	db          *bbolt.DB
	dir         string
	segmentSize int // the size of one file of the log
	ackFile     *ackFile
	key         seal.DiskKey // encrypts the values, unless it is zero
	accepted    seal.DiskKey // see AcceptKey
	voteTerm    uint64       // the term of the vote being stored; see SetUint64
	stored      ballot       // the values that this process has last written
}

// ballot is the content of raft.db.
type ballot struct {
	term, voteTerm uint64
	candidate      string
}

// boltBucket is the bucket in which raft-boltdb keeps the values of a stable store.
const boltBucket = "conf"

// boltTimeout is how long to wait for another process that has raft.db open.
const boltTimeout = time.Second

// OpenStable opens raft.db in the data directory and locks it against other processes.
func OpenStable(dir string) (*Stable, error) {
	name := filepath.Join(dir, "raft.db")
	if err := checkBolt(name); errors.Is(err, ErrDamaged) {
		return nil, votesLostError(dir, err)
	} else if err != nil {
		return nil, err
	}
	db, err := openBolt(name)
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
	return &Stable{db: db, dir: dir, segmentSize: DefaultSegmentBytes, ackFile: rec}, nil
}

// SetSegmentSize sets the size of the files that the log creates. Call it before Inspect.
func (s *Stable) SetSegmentSize(bytes int) { s.segmentSize = bytes }

// openBolt lets raft-boltdb create or check the layout of the file. It then opens the file itself,
// because that library cannot write several values in one transaction.
func openBolt(name string) (*bbolt.DB, error) {
	// The freelist is a map, and commits do not write it.
	options := &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: boltTimeout}
	layout, err := raftboltdb.New(raftboltdb.Options{Path: name, BoltOptions: options})
	if err == nil {
		disk.Adopt(name)
		err = layout.Close()
	}
	if err != nil {
		return nil, err
	}
	return bbolt.Open(name, 0o600, options)
}

// votesLostError tells the operator how to recover a node that has lost the record of its vote.
func votesLostError(dir string, why error) error {
	return fmt.Errorf("%w. Without this file in %s, the node's last vote is unknown. "+
		"Put the file back as the node last wrote it, if you can. %s", why, dir, disk.SetAsideAdvice)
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
	err = cmp.Or(termErr, voteErr, err)
	if errors.Is(err, ErrDamaged) {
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
// then get this vote too. The term is therefore held back until Set stores the candidate.
func (s *Stable) SetUint64(key []byte, v uint64) error {
	switch string(key) {
	case keyVoteTerm:
		s.voteTerm = v
		return nil
	case keyTerm:
		return s.setTerm(v)
	}
	return s.Set(key, encodeUint64(v))
}

func (s *Stable) setTerm(term uint64) error {
	if term == 0 || term != s.stored.term {
		if err := s.put(s.key, map[string][]byte{keyTerm: encodeUint64(term)}); err != nil {
			return err
		}
		s.stored.term = term
	}
	return s.ackFile.setTerm(term)
}

// Set implements raft.StableStore. A vote also raises the current term to its own, in the same
// transaction.
func (s *Stable) Set(key, v []byte) error {
	if string(key) != keyCandidate {
		return s.put(s.key, map[string][]byte{string(key): v})
	}
	term, err := s.uint64OrZero(keyTerm)
	if err != nil {
		return err
	}
	if b := (ballot{max(term, s.voteTerm), s.voteTerm, string(v)}); b != s.stored {
		if err := s.put(s.key, map[string][]byte{
			keyTerm: encodeUint64(b.term), keyVoteTerm: encodeUint64(b.voteTerm), keyCandidate: v,
		}); err != nil {
			return err
		}
		s.stored = b
	}
	return errors.Join(s.ackFile.setTerm(s.stored.term), s.ackFile.setVote(s.voteTerm, v))
}

// Close closes raft.db.
func (s *Stable) Close() error { return errors.Join(s.ackFile.close(), s.db.Close()) }
