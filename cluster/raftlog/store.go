package raftlog

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

var (
	// ErrDiskStalled is the error of a write that missed its deadline. A leader steps down on it.
	ErrDiskStalled = errors.New("the disk did not finish a log write in time")
	// ErrEntriesLost is the error of every write after Raft has lost track of the end of the log.
	ErrEntriesLost = errors.New("the log lacks entries that raft expects: restart the process")

	errClosed = errors.New("the log is closed")
)

// Store is the log and the votes as Raft uses them. It implements raft.LogStore and
// raft.StableStore, and adds properties that the library relies on but does not document:
//
//   - Each write has a deadline. Otherwise a leader with a stalled disk stays leader
//     (hashicorp/raft #503, #612, #614, #683).
//   - The log is monotonic. Otherwise a diverged follower can alternate between a snapshot and a
//     failed append for ever (#697).
//
// A write that missed its deadline continues in the background, although Raft counts it as failed.
// The next write waits until it has ended and its entries are deleted again. Otherwise entries of
// an old term could follow, or overwrite, those of a new one.
//
// Raft cannot recover from the failure of an essential write: a deletion, the first append after a
// truncation, or a configuration. Such a write waits beyond its deadline, so a slow disk never
// stops a node. Any other write also waits while so many disks stall that the rest are no quorum,
// because no other leader would do better.
type Store struct {
	log         raft.LogStore
	stable      raft.StableStore
	disk        *Log // the log that the cache wraps; nil in some tests
	close       func() error
	writer      deadlineWriter
	hooks       Hooks
	failures    writeFailures
	truncated   atomic.Bool  // the end of the log was deleted, and nothing was written since
	entriesLost atomic.Bool  // Raft expects entries that are gone: no more writes
	overdue     atomic.Int32 // the number of writes that wait beyond their deadline
	growth      growth
	held        heldTerm
	prober      syncProber
	appends     appendTimes
	voting      stopwatch // runs during a write of the term or the vote
	watched     stopwatch // runs during WatchWrite
}

// Hooks connects a Store to its node. Each field may be zero.
type Hooks struct {
	// CheckVote returns an error if the node must not vote.
	CheckVote func() error
	// Candidate is the node in its own elections.
	Candidate Candidate
	// BeforeAppend receives the entries that are about to be written.
	BeforeAppend func([]*raft.Log)
	// OnEntriesLost is called when Raft expects entries that are gone. The process has to restart.
	OnEntriesLost func()
	// OnOverdue is called each time that an essential write passes the deadline. Raft is blocked, so a
	// leader has to hand over by other means. It must not block.
	OnOverdue func()
	// SharesStall reports whether so many disks stall that the voters with working disks are no
	// quorum. It must not block.
	SharesStall func() bool
	// OnDamaged is called with the index of an unreadable entry. It returns true if Raft must stop.
	OnDamaged func(index uint64) bool
	// TranslateError rewords the result of Failure for operators.
	TranslateError func(error) error
	// Closing is closed when the node begins to close.
	Closing <-chan struct{}
	// WriteDeadline overrides the default deadline of a write.
	WriteDeadline time.Duration
}

// OpenEmpty opens the log and the votes of a node that starts from scratch: it founds a cluster, or
// joined one without a log. Records of earlier entries and votes in the data directory do not
// count.
func OpenEmpty(dir string, segmentBytes int, key seal.DiskKey, log hclog.Logger) (*Store, error) {
	votes, err := OpenStable(dir)
	if err != nil {
		return nil, err
	}
	votes.SetSegmentSize(segmentBytes)
	var s *Store
	found, err := votes.Inspect(0)
	if err == nil {
		err = votes.ResetAcknowledged()
	}
	if err == nil {
		s, err = OpenStore(votes, found, key, log)
	}
	if err != nil {
		return nil, errors.Join(err, votes.Close())
	}
	return s, nil
}

// OpenStore repairs and opens an inspected log. Closing the store also closes votes. key encrypts
// the entries and the votes on the disk, unless it is zero.
func OpenStore(votes *Stable, found *Recovery, key seal.DiskKey, log hclog.Logger) (*Store, error) {
	l, err := found.Open(log)
	if err != nil {
		return nil, err
	}
	l.key = key
	votes.SetKey(key)
	s := NewStore(&logCache{LogStore: l}, votes, func() error { return errors.Join(l.Close(), votes.Close()) })
	s.disk = l
	return s, nil
}

// GiveUpMissing accepts the loss of the acknowledged entries that the log lacks. It ends a recovery.
func (s *Store) GiveUpMissing() error {
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	return s.disk.ackFile.truncateTo(Position{Index: last})
}

// NewStore returns a Store that wraps log and stable. Close calls close to release them.
func NewStore(log raft.LogStore, stable raft.StableStore, close func() error) *Store {
	s := &Store{
		log: log, stable: stable, close: close, writer: newDeadlineWriter(),
		growth: growth{reached: make(chan struct{}, 1)},
	}
	go s.writer.writeLoop()
	return s
}

// SetHooks connects the store to its node. It must be called before Raft starts.
func (s *Store) SetHooks(h Hooks) {
	s.hooks = h
	if h.WriteDeadline > 0 {
		s.writer.deadline = h.WriteDeadline
	}
}

// IsMonotonic implements raft.MonotonicLogStore.
func (s *Store) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) { return s.log.FirstIndex() }

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) { return s.log.LastIndex() }

// GetLog implements raft.LogStore.
func (s *Store) GetLog(index uint64, l *raft.Log) error { return s.log.GetLog(index, l) }

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	err := s.appendEntries(logs)
	if err == nil {
		s.failures.set(nil)
		s.truncated.Store(false)
		s.growth.add(logs)
		return nil
	}
	s.failures.set(err)
	s.failures.extendBackoff(time.Now())
	if hasConfiguration(logs) {
		// The library keeps the new configuration in memory although it is in no log, and would
		// count votes and acknowledgements with it.
		s.stopWriting()
	}
	s.checkTruncated()
	return err
}

func hasConfiguration(logs []*raft.Log) bool {
	return slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type == raft.LogConfiguration })
}

// appendEntries writes entries. The leader adds a checksum to each new entry, and the entries of a
// follower arrive with theirs.
func (s *Store) appendEntries(logs []*raft.Log) error {
	for _, l := range logs {
		if err := EnsureChecksum(l); err != nil {
			return err
		}
	}
	if s.hooks.BeforeAppend != nil {
		s.hooks.BeforeAppend(logs)
	}
	first, last := logs[0].Index, logs[len(logs)-1].Index
	essential := s.truncated.Load() || hasConfiguration(logs)
	return s.write(essential, func() error {
		defer s.appends.record(time.Now())
		return s.log.StoreLogs(logs)
	}, func() error {
		return s.log.DeleteRange(first, last)
	})
}

// write runs do through the deadlineWriter, and fails at the deadline. An essential write keeps
// waiting instead, and so does any write while Hooks.SharesStall is true. Once the node closes,
// every write fails at its next deadline.
func (s *Store) write(essential bool, do, undo func() error) error {
	overdue := false
	err := s.writer.write(func() error {
		if s.entriesLost.Load() {
			return ErrEntriesLost
		}
		return do()
	}, undo, func() bool {
		wait, alone := s.keepsWaiting(essential)
		if wait && !overdue {
			overdue = true
			s.overdue.Add(1)
		}
		if wait && alone {
			s.failures.extendBackoff(time.Now())
			if s.hooks.OnOverdue != nil {
				s.hooks.OnOverdue()
			}
		}
		return wait
	})
	if overdue {
		s.overdue.Add(-1)
	}
	return err
}

// keepsWaiting decides whether a write that has reached its deadline waits on. alone means that a
// quorum may do without this node's disk.
func (s *Store) keepsWaiting(essential bool) (wait, alone bool) {
	select {
	case <-s.hooks.Closing:
		return false, false
	default:
	}
	alone = s.hooks.SharesStall == nil || !s.hooks.SharesStall()
	return essential || !alone, alone
}

// DeleteRange implements raft.LogStore. Unlike an append, a deletion that completes after Raft has
// seen it fail is not undone: Raft repeats the deletion, or has a snapshot of the entries.
func (s *Store) DeleteRange(first, last uint64) error {
	return s.write(true, func() error {
		end, err := s.log.LastIndex()
		if err == nil {
			err = s.log.DeleteRange(first, last)
		}
		if err == nil && last >= end {
			s.truncated.Store(true)
		}
		return err
	}, func() error {
		s.checkTruncated()
		return nil
	})
}

// checkTruncated stops all writes if a write failed after a truncation. A follower truncates its
// log before it appends the leader's entries. If either step fails, the library keeps its old last
// index: it refuses all appends, or acknowledges entries that it lacks. Only a restart of Raft
// reads the log again.
func (s *Store) checkTruncated() {
	if s.truncated.Load() {
		s.stopWriting()
	}
}

// stopWriting makes all further writes fail. Raft takes some time to stop, and its writes in that
// time would leave a gap in the log that makes it unreadable at the next start.
func (s *Store) stopWriting() {
	if !s.entriesLost.Swap(true) && s.hooks.OnEntriesLost != nil {
		s.hooks.OnEntriesLost()
	}
}

// Close closes the store.
func (s *Store) Close() error {
	close(s.writer.closed)
	return s.close()
}

// Failure returns why the last write of entries failed, or nil. It tells an operator that a full or
// broken disk keeps the cluster from having a leader.
func (s *Store) Failure() error {
	if s.hooks.TranslateError != nil {
		return s.hooks.TranslateError(s.failure())
	}
	return s.failure()
}

func (s *Store) failure() error {
	if s.disk != nil {
		if err := s.disk.Blocked(); err != nil {
			return err
		}
	}
	if s.overdue.Load() > 0 {
		return ErrDiskStalled
	}
	return s.failures.last()
}

// Remedy returns what helps against failed writes of logs. It takes the texts of the failures, because
// other nodes report only those.
func Remedy(failures ...string) string {
	lacksDescriptors := func(text string) bool { return strings.Contains(text, syscall.EMFILE.Error()) } // or ENFILE
	if slices.ContainsFunc(failures, lacksDescriptors) {
		return "a node has too many open files: raise its limit (ulimit -n, LimitNOFILE)"
	}
	return "check the disks"
}

// Backoff returns for how long the node must not stand for election because of failed writes.
func (s *Store) Backoff(now time.Time) time.Duration { return s.failures.backoff(now) }

const (
	// minBackoff is how long the node does not stand for election after a failed write. The backoff
	// doubles, up to maxBackoff, if a write fails after the previous backoff has ended. It returns
	// to minBackoff once a further maxBackoff has passed without a failure.
	minBackoff = 10 * time.Second
	maxBackoff = time.Minute
)

// writeFailures records failed writes.
type writeFailures struct {
	mu    sync.Mutex
	err   error // the error of the last write
	until time.Time
	wait  time.Duration
}

func (f *writeFailures) set(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

func (f *writeFailures) last() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func (f *writeFailures) extendBackoff(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.wait == 0 || now.Sub(f.until) > maxBackoff:
		f.wait = minBackoff
	case now.After(f.until):
		f.wait = min(2*f.wait, maxBackoff)
	}
	f.until = now.Add(f.wait)
}

func (f *writeFailures) backoff(now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.until.Sub(now)
}
