package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/tokengrove/grove/cluster/disk"
)

// DefaultSegmentBytes is the size of one file of the log.
const DefaultSegmentBytes = 8 << 20

// diskRetryInterval is the time between two attempts of a failed disk operation.
const diskRetryInterval = 200 * time.Millisecond

// spareName is the file that becomes the next segment.
const spareName = "segment.spare"

// diskRetrier retries the operations whose failure is permanent in raft-wal: after it fails to
// create or record a new segment, raft-wal refuses all further entries. The usual cause is a full
// disk (ENOSPC, EDQUOT), but EMFILE and EIO can be temporary too.
type diskRetrier struct {
	log hclog.Logger

	mu      sync.Mutex
	failure error // the error of the operation being retried, or nil
	opened  bool  // retries start after Open, so that a failed start reports its error
	closed  bool
}

// retry calls f until it succeeds or the log is closed.
func (p *diskRetrier) retry(f func() error) error {
	err := f()
	for first := true; err != nil && p.shouldRetry(err); first = false {
		if first {
			p.log.Error("failed to create the next log segment: writes are blocked until a retry succeeds",
				"error", err)
		}
		time.Sleep(diskRetryInterval)
		err = f()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failure = nil
	return err
}

func (p *diskRetrier) shouldRetry(err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failure = err
	return p.opened && !p.closed
}

// blocked returns the error of the operation being retried, or nil.
func (p *diskRetrier) blocked() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failure
}

func (p *diskRetrier) open() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.opened = true
}

func (p *diskRetrier) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
}

// retryingMetaStore stores raft-wal's segment list and retries failed writes.
type retryingMetaStore struct {
	*metadb.BoltMetaDB
	retrier *diskRetrier
}

// CommitState implements types.MetaStore.
func (m retryingMetaStore) CommitState(s types.PersistentState) error {
	m.retrier.log.Trace("writing the list of segments", "segments", len(s.Segments))
	err := m.retrier.retry(func() error { return m.BoltMetaDB.CommitState(s) })
	m.retrier.log.Trace("wrote the list of segments", "segments", len(s.Segments), "error", err)
	return err
}

// segmentFiles is the file system that raft-wal uses. A segment is filled with zeros before use, so
// an append changes neither the size nor the extents of the file. An fdatasync is then a single
// disk write and avoids the file system's journal, which all files share. The next segment is
// filled in the background, so that appends do not wait for it.
type segmentFiles struct {
	*walfs.FS
	dir     string
	fill    func(path string, size uint64) (*os.File, error)
	retrier *diskRetrier

	mu      sync.Mutex
	spare   *os.File // the next segment, already filled
	filling bool
	closed  bool
	busy    sync.WaitGroup
}

func newSegmentFiles(dir string, p *diskRetrier) (*segmentFiles, error) {
	if err := os.Remove(filepath.Join(dir, spareName)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return &segmentFiles{FS: walfs.New(), dir: dir, fill: fillFile, retrier: p}, nil
}

// Create implements types.VFS.
func (s *segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	path := filepath.Join(dir, name)
	var f *os.File
	err := s.retrier.retry(func() (err error) {
		if f = s.takeSpare(); f == nil {
			f, err = s.fill(path, size)
			return err
		}
		if err = os.Rename(f.Name(), path); err != nil {
			return errors.Join(err, f.Close())
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.retrier.log.Trace("created a segment", "file", path)
	s.prepareSpare(size)
	return &segmentFile{File: f, dir: dir, isNew: true}, nil
}

// Delete implements types.VFS. It needs no sync: the list of segments no longer has the file, so raft-wal
// deletes it again if it returns after a power failure.
func (s *segmentFiles) Delete(dir, name string) error {
	err := os.Remove(filepath.Join(dir, name))
	s.retrier.log.Trace("deleted a segment", "file", filepath.Join(dir, name), "error", err)
	return err
}

func (s *segmentFiles) takeSpare() *os.File {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.spare
	s.spare = nil
	return f
}

// OpenWriter implements types.VFS.
func (s *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &segmentFile{File: f, dir: dir}, nil
}

// prepareSpare fills the next segment in the background. It ignores errors: without a spare, Create
// fills the segment itself and reports them.
func (s *segmentFiles) prepareSpare(size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.filling || s.spare != nil {
		return
	}
	s.filling = true
	s.busy.Go(func() {
		f, err := s.fill(filepath.Join(s.dir, spareName), size)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.filling = false
		if err == nil {
			s.spare = f
		}
	})
}

// close waits for background work and deletes the spare segment.
func (s *segmentFiles) close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.busy.Wait()
	f := s.takeSpare()
	if f == nil {
		return nil
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// fillFile creates and syncs a file of size zero bytes. It removes the file on failure.
func fillFile(path string, size uint64) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	zeros := make([]byte, 256<<10)
	for off := uint64(0); off < size && err == nil; off += uint64(len(zeros)) {
		_, err = f.WriteAt(zeros[:min(uint64(len(zeros)), size-off)], int64(off))
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	return f, nil
}

// segmentFile is one open file of the log.
type segmentFile struct {
	*os.File
	dir   string
	isNew bool // the directory entry is not synced yet
}

// Sync implements types.WritableFile. raft-wal never calls it concurrently.
func (f *segmentFile) Sync() error {
	if !f.isNew {
		return disk.SyncData(f.File)
	}
	err := disk.SyncTogether(func() error { return disk.SyncData(f.File) }, func() error { return disk.SyncDir(f.dir) })
	f.isNew = err != nil
	return err
}
