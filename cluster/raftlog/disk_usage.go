package raftlog

import "github.com/hashicorp/raft"

// Raft's snapshot threshold and trailing logs are numbers of entries. An entry can have megabytes,
// so neither bounds the disk space of the log. The node bounds it with the methods in this file.

// growthStep is the number of written bytes after which the size of the log is checked.
const growthStep = DefaultSegmentBytes

// growth sends to its channel each time the log has grown by growthStep.
type growth struct {
	written int
	reached chan struct{}
}

// add counts the bytes of written entries. Only Raft's main loop calls it.
func (g *growth) add(logs []*raft.Log) {
	for _, l := range logs {
		g.written += entrySize(l)
	}
	if g.written < growthStep {
		return
	}
	g.written = 0
	select {
	case g.reached <- struct{}{}:
	default:
	}
}

// Grown yields a value when the log has grown by growthStep.
func (s *Store) Grown() <-chan struct{} { return s.growth.reached }

// Unreadable yields a value when an entry could not be read.
func (s *Store) Unreadable() <-chan struct{} { return s.disk.Unreadable() }

// Size returns the disk space of the log in bytes.
func (s *Store) Size() (int64, error) { return s.disk.Size() }

// CanShrink reports whether the log has a segment besides the last one, which Compact always keeps.
func (s *Store) CanShrink() bool {
	names, err := segmentNames(s.disk.dir)
	return err == nil && len(names) > 1
}

// Compact deletes the oldest entries until the log has at most size bytes. It keeps all entries
// after the latest snapshot, which ends at index snapshot.
func (s *Store) Compact(size int64, snapshot uint64) error {
	keep, err := s.disk.FirstWithin(size)
	if err != nil {
		return err
	}
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	keep = min(keep, snapshot)
	if keep <= first {
		return nil
	}
	return s.DeleteRange(first, keep-1)
}
