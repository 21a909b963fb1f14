package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// The spare is the next segment, filled in advance. It is also the log's reserve: the disk counts
// as full from the moment at which it has no room for a whole spare. The log can then still store
// several megabytes. If the leader admits no further writes, that space lasts for thousands of
// elections, and reads go on.
//
// When the disk becomes full, the last whole spare has already become a segment, so the unused
// zeros at the end of segments belong to the reserve too. A truncation of the log can seal a
// segment that is still nearly all zeros. The log frees these zeros only as its writes need room,
// because another writer on the disk would take any surplus.

const (
	// spareName is the file that becomes the next segment.
	spareName = "segment.spare"
	// spareRetryInterval is the time between two attempts to complete the spare on a full disk.
	spareRetryInterval = 500 * time.Millisecond
	// slack is what a write may need besides its own bytes: whole blocks, and the file system's records.
	slack = 64 << 10
)

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Full reports whether the disk is full, so that the log uses its reserve or cannot be written.
// This state ends by itself when there is room again.
func (s *Store) Full() bool {
	return s.disk != nil && (s.disk.files.full.Load() || isDiskFull(s.disk.Blocked()))
}

// OnSnapshotRefused makes err the Failure if a full disk has kept the node from storing its leader's snapshot. No
// append follows then that could fail. BoundaryLog.SetBoundary or the next append ends the failure.
func (s *Store) OnSnapshotRefused(err error) {
	if err == nil {
		return
	}
	// Raft passes on only the text of some errors.
	if text := err.Error(); strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error()) {
		s.failures.set(fmt.Errorf("storing the leader's snapshot: %w", err))
	}
}

// Filled yields a value when the disk has become full.
func (s *Store) Filled() <-chan struct{} { return s.disk.files.filled }

// WithReserve runs f, which takes a snapshot, with a part of the reserve as free room on a full disk.
// Afterwards the spare takes back the room that is still free.
func (s *Store) WithReserve(f func() error) error {
	if !s.Full() {
		return f()
	}
	files := s.disk.files
	files.lent.Store(true)
	defer files.lent.Store(false)
	nothing := func() error { return nil }
	if err := s.write(false, func() error { files.lend(); return nil }, nothing); err != nil {
		return err
	}
	return f()
}

// lend frees up to half a segment, and keeps at least as much for elections. It frees nothing for a log
// of two segments, whose compaction would not make room for the snapshot and a whole spare. No append
// may be under way.
func (s *segmentFiles) lend() {
	names, err := segmentNames(s.dir)
	if err != nil || len(names) <= 2 || !s.full.Load() || s.checkFolder() != nil {
		return
	}
	last, half := filepath.Join(s.dir, names[len(names)-1]), int64(s.size/2)
	step := half / 8
	for range 8 {
		if !s.shrinkSpare(step, syscall.ENOSPC) && !cutZeros(last, step, half) {
			return
		}
	}
}

// openSpare opens the spare of an earlier process. Unless that is a regular file of at most size
// bytes that are all zero, openSpare deletes it and returns nil. The content matters because, after
// a power failure, the spare's name can still belong to a file that has become a segment.
func openSpare(path string, size int64) (*os.File, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && info.Size() <= size {
		if f, err := os.OpenFile(path, os.O_RDWR, 0); err == nil {
			if hasOnlyZeros(f, 0, info.Size()) {
				return f, nil
			}
			f.Close()
		}
	}
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return nil, nil
}

// hasOnlyZeros reports whether the bytes of a file from start to end are readable and zero.
func hasOnlyZeros(f *os.File, start, end int64) bool {
	buffer := make([]byte, 64<<10)
	for ; start < end; start += int64(len(buffer)) {
		b := buffer[:min(int64(len(buffer)), end-start)]
		if _, err := f.ReadAt(b, start); err != nil || bytes.Count(b, []byte{0}) < len(b) {
			return false
		}
	}
	return true
}

// useSpare renames the spare to path. It returns nil if there is no spare. The file can be shorter than a segment.
func (s *segmentFiles) useSpare(path string) (*os.File, error) {
	s.mu.Lock() // the next spare has the same name
	defer s.mu.Unlock()
	f := s.spare
	if f == nil {
		return nil, nil
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return nil, err
	}
	s.spare = nil
	return f, nil
}

func (s *segmentFiles) takeSpare() *os.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.spare
	s.spare = nil
	return f
}

// prepareSpare completes the spare in the background, and keeps trying while the disk is full. It ignores other
// errors: without a spare, Create fills the segment itself and reports them.
func (s *segmentFiles) prepareSpare() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.startFilling()
}

// startFilling is prepareSpare for a caller that holds s.mu.
func (s *segmentFiles) startFilling() {
	if s.closed || s.filling {
		return
	}
	s.filling = true
	s.busy.Go(func() {
		for !s.full.Load() || s.pause() { // the pause keeps the spare from retaking the room freed for a write
			if s.completeSpare() {
				return
			}
		}
	})
}

// pause waits for spareRetryInterval. It returns false if the log closes first.
func (s *segmentFiles) pause() bool {
	select {
	case <-time.After(spareRetryInterval):
		return true
	case <-s.closing:
		return false
	}
}

// completeSpare tries once to fill the spare to the size of a segment. It returns false if the disk
// still counts as full, so that another attempt must follow.
func (s *segmentFiles) completeSpare() (ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lent.Load() && s.full.Load() {
		return false
	}
	err := s.checkFolder()
	if err == nil && s.spare != nil {
		err = writeZeros(s.spare, s.size)
	} else if err == nil {
		s.mu.Unlock()
		var f *os.File
		f, err = s.fill(filepath.Join(s.dir, spareName), s.size)
		s.mu.Lock()
		s.spare = f
	}
	if err == nil || isDiskFull(err) {
		s.setFull(err)
	}
	s.filling = s.full.Load()
	return !s.filling
}

// setFull records whether the disk is full, and logs a change. err is the error of a full disk, or
// nil if there is room. The caller holds s.mu.
func (s *segmentFiles) setFull(err error) {
	switch was := s.full.Swap(err != nil); {
	case err != nil && !was:
		s.retrier.log.Error("the disk of the log is full: free or enlarge it", "error", err)
		select {
		case s.filled <- struct{}{}:
		default:
		}
	case err == nil && was:
		s.retrier.log.Info("the disk of the log has room again")
	}
}

// writeWithReserve runs a write of n bytes. If the disk is full, it takes the room from the
// reserve. Even a segment that was filled with zeros in advance needs room, because its last append
// reaches beyond its end. raft-wal runs one write at a time, so no append is under way while a
// segment shrinks.
func (s *segmentFiles) writeWithReserve(n int, write func() error) error {
	err := write()
	for isDiskFull(err) && (s.shrinkSpare(int64(n)+slack, err) || s.shrinkSegment(int64(n)+slack)) {
		err = write()
	}
	return err
}

// shrinkSpare frees n bytes, unless less than half a segment would remain.
func (s *segmentFiles) shrinkSpare(n int64, cause error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setFull(cause)
	s.startFilling()
	if s.spare == nil {
		return false
	}
	info, err := s.spare.Stat()
	return err == nil && info.Size()-n >= int64(s.size/2) && s.spare.Truncate(info.Size()-n) == nil
}

// shrinkSegment frees n bytes of the oldest segment that ends with enough zeros.
func (s *segmentFiles) shrinkSegment(n int64) bool {
	names, err := segmentNames(s.dir)
	if err != nil || s.checkFolder() != nil {
		return false
	}
	for _, name := range names {
		if cutZeros(filepath.Join(s.dir, name), n, frameBytes) {
			return true
		}
	}
	return false
}

// cutZeros shortens a segment by n bytes if they are unused. Each batch ends with a commit frame,
// whose first byte is not zero. The checksum in that frame can end with zeros, so the keep
// bytes before the cut must be zero too. With fewer than frameBytes, the cut could shorten the frame.
func cutZeros(path string, n, keep int64) bool {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false
	}
	size := info.Size() - n
	return size >= keep && hasOnlyZeros(f, size-keep, info.Size()) && f.Truncate(size) == nil
}
