package nodeid

import (
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/fsm"
)

// Config holds the settings of a Store.
type Config struct {
	DataDir string
	Lock    *datadir.Lock // of DataDir
	Rand    io.Reader
	// NonVoter is true if the node is configured as a permanent non-voter.
	NonVoter bool
}

// Store holds the identity of a running node. It is safe for concurrent use.
type Store struct {
	cfg Config

	mu      sync.Mutex
	current Identity
}

// NewStore returns a store for the result of Load.
func NewStore(cfg Config, id Identity) *Store { return &Store{cfg: cfg, current: id} }

// Lock begins a change of several steps. The lock is also held while Raft starts, so an init and a
// join exclude each other. The holder may call only CurrentLocked and SaveLocked.
func (s *Store) Lock() { s.mu.Lock() }

// Unlock ends the change that Lock has begun.
func (s *Store) Unlock() { s.mu.Unlock() }

// CurrentLocked returns the identity. The caller holds the lock, or is still opening the node.
func (s *Store) CurrentLocked() Identity { return s.current }

// SaveLocked writes id to disk and then makes it current. The caller holds the lock.
func (s *Store) SaveLocked(id Identity) error {
	if err := id.save(s.cfg.DataDir); err != nil {
		return err
	}
	s.current = id
	return nil
}

// Update applies change to a copy of the identity, and saves the copy if it differs.
func (s *Store) Update(change func(*Identity)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := s.current
	change(&id)
	if id == s.current {
		return nil
	}
	return s.SaveLocked(id)
}

// ClusterID returns the cluster of the node, or "" if it has not created or joined one.
func (s *Store) ClusterID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current.ClusterID
}

// Incarnation returns the random ID of the data directory.
func (s *Store) Incarnation() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current.Incarnation
}

// IsBootstrapping reports whether the node is still creating its cluster.
func (s *Store) IsBootstrapping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current.Bootstrapping
}

// MarkBootstrapped records that the cluster was created.
func (s *Store) MarkBootstrapped() error {
	return s.Update(func(id *Identity) { id.Bootstrapping = false })
}

// NonVoter reports whether the node is a permanent non-voter.
func (s *Store) NonVoter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.NonVoter || s.current.NonVoter
}

// HasAdvertised reports whether a process on this directory may have given addr to a leader.
func (s *Store) HasAdvertised(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return addr == s.current.ClusterAddr || slices.Contains(strings.Fields(s.current.PastAddrs), addr)
}

// CheckDataDir must be called before the first write of an init or a join. It returns an error and
// stops the node if the configured path now leads to another directory, or if somebody has put a
// cluster's data into a directory that was empty.
func (s *Store) CheckDataDir() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.cfg.Lock.Check()
	wasEmpty := s.current.ClusterID == ""
	if err == nil && wasEmpty && hasClusterData(s.cfg.DataDir) {
		err = s.cfg.Lock.Abandon("was empty at the start of this node, and has got data since")
	}
	if err != nil {
		return fsm.Errorf(fsm.Unavailable, "this node stops, because its data directory has changed since its start, "+
			"as when a volume is mounted late. It has written nothing there: start it again")
	}
	return nil
}

func hasClusterData(dir string) bool { return Stored(dir).ClusterID != "" || HasLog(dir) }

// RenewIncarnation gives the directory a new incarnation and a certificate for it.
func (s *Store) RenewIncarnation(credentials *peertls.Store) error {
	incarnation, err := randomID(s.cfg.Rand)
	if err != nil {
		return err
	}
	if err := s.Update(func(id *Identity) { id.Incarnation = incarnation }); err != nil {
		return err
	}
	return credentials.Reincarnate(incarnation)
}
