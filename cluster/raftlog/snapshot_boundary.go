package raftlog

import (
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// BoundaryLog is Raft's log after the latest restored snapshot. It implements rules 6 and 7 of
// InstallSnapshot in the Raft paper (figure 13), which the library does not (hashicorp/raft #697):
//
//   - The library deletes the whole log of a monotonic store when it installs a snapshot, including
//     entries after the snapshot that this node has acknowledged. It still counts them as present,
//     and then refuses all appends or panics.
//   - In any other store it keeps an entry that contradicts the snapshot, and refuses all appends.
//
// BoundaryLog deletes the entries that the snapshot contains, and keeps those after it. They are
// either acknowledged, or contradict the leader's log. In the second case the next append replaces
// them, like any uncommitted tail. Contradicting entries cannot be committed in the meantime: a
// leader with one of them would also have all entries that precede it (log matching), and so could
// not have committed the entries of the snapshot.
//
// The next append refers to the last entry of the snapshot. If the log lacks that entry or has one
// of another term, GetLog synthesizes it from the snapshot's index and term.
type BoundaryLog struct {
	*Store
	boundary atomic.Pointer[Position] // the end of the snapshot; nil if it is not in the log
	trace    hclog.Logger
}

// NewBoundaryLog returns s with no snapshot yet. Writes are logged at trace level.
func NewBoundaryLog(s *Store, log hclog.Logger) *BoundaryLog {
	return &BoundaryLog{Store: s, trace: log}
}

// SetBoundary sets the end of a snapshot that is about to be restored. It returns an error if
// entries between the snapshot and the log are missing. Raft's main loop calls it.
//
// A snapshot that ends after the log has no boundary. A leader that restores an operator's snapshot
// relies on this: the missing entry at its end makes Raft send the snapshot. If GetLog synthesized
// that entry, followers would receive a no-op and keep the old state.
func (s *BoundaryLog) SetBoundary(end Position) error {
	first, err := s.FirstIndex()
	if err != nil {
		return fmt.Errorf("reading the first index of the log: %w", err)
	}
	last, err := s.LastIndex()
	if err != nil {
		return fmt.Errorf("reading the last index of the log: %w", err)
	}
	if end.Index > last {
		// The snapshot replaces any entries whose write has failed. Clear that failure here,
		// because there may be no later append to clear it.
		s.failures.set(nil)
		s.boundary.Store(nil)
		return nil
	}
	if first > end.Index+1 {
		return fmt.Errorf("the snapshot ends at entry %d, but the log begins at entry %d: "+
			"the entries between them are missing", end.Index, first)
	}
	s.boundary.Store(&end)
	return nil
}

// GetLog implements raft.LogStore.
func (s *BoundaryLog) GetLog(index uint64, l *raft.Log) error {
	err := s.Store.GetLog(index, l)
	end := s.boundary.Load()
	atBoundary := end != nil && end.Index == index
	if atBoundary && (err != nil || l.Term != end.Term) {
		// Raft only uses the term of this entry.
		*l = raft.Log{Index: index, Term: end.Term, Type: raft.LogNoop}
		return nil
	}
	damaged := err != nil && s.disk != nil && s.disk.Damaged(index)
	if damaged && s.hooks.OnDamaged != nil && s.hooks.OnDamaged(index) {
		runtime.Goexit() // Raft would panic. End its goroutine, as a shutdown does.
	}
	return err
}

// StoreLogs implements raft.LogStore.
func (s *BoundaryLog) StoreLogs(logs []*raft.Log) error {
	if !s.trace.IsTrace() || len(logs) == 0 {
		return s.Store.StoreLogs(logs)
	}
	first, last := logs[0].Index, logs[len(logs)-1].Index
	s.trace.Trace("writing log entries", "first", first, "last", last)
	err := s.Store.StoreLogs(logs)
	s.trace.Trace("wrote log entries", "first", first, "last", last, "error", err)
	return err
}

func (s *BoundaryLog) deleteEntries(first, last uint64) error {
	s.trace.Trace("deleting log entries", "first", first, "last", last)
	err := s.Store.DeleteRange(first, last)
	s.trace.Trace("deleted log entries", "first", first, "last", last, "error", err)
	return err
}

// DeleteRange implements raft.LogStore. Raft deletes the whole log after it has installed a
// snapshot. In that case DeleteRange keeps the entries after the snapshot.
func (s *BoundaryLog) DeleteRange(first, last uint64) error {
	end := s.boundary.Load()
	if end == nil || first > end.Index || last <= end.Index {
		return s.deleteEntries(first, last)
	}
	if at, err := s.LastIndex(); err != nil || last < at {
		return s.deleteEntries(first, last)
	}
	return s.deleteEntries(first, end.Index)
}

// TruncateReplaced deletes the entries that the latest snapshot replaces, if the node stopped while
// it installed the snapshot. It must be called before Raft starts.
func (s *BoundaryLog) TruncateReplaced(latest Position) error {
	first, err := s.FirstIndex()
	if err != nil || first == 0 || first > latest.Index {
		return err
	}
	last, err := s.LastIndex()
	if err != nil {
		return err
	}
	var l raft.Log
	if last >= latest.Index {
		if err := s.Store.GetLog(latest.Index, &l); err != nil || l.Term == latest.Term {
			return err
		}
	}
	if err := s.deleteEntries(first, min(last, latest.Index)); err != nil {
		return fmt.Errorf("deleting log entries that the snapshot replaces: %w", err)
	}
	return nil
}
