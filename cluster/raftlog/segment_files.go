package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
)

// DefaultSegmentBytes is the size of one file of the log.
const DefaultSegmentBytes = 8 << 20

// diskRetryInterval is the time between two attempts of a failed disk operation.
const diskRetryInterval = 200 * time.Millisecond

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
			p.log.Error("failed to extend the log: writes are blocked until a retry succeeds",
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
	files   *segmentFiles
}

// Load implements types.MetaStore. The library creates its file readable for everybody.
func (m retryingMetaStore) Load(dir string) (types.PersistentState, error) {
	state, err := m.BoltMetaDB.Load(dir)
	if err == nil {
		disk.Adopt(filepath.Join(dir, metadb.FileName))
	}
	return state, err
}

// CommitState implements types.MetaStore.
func (m retryingMetaStore) CommitState(s types.PersistentState) error {
	m.retrier.log.Trace("writing the list of segments", "segments", len(s.Segments))
	commit := func() error { return m.BoltMetaDB.CommitState(s) }
	err := m.retrier.retry(func() error { return m.files.writeWithReserve(0, commit) })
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
	folder  fs.FileInfo // identifies the folder at dir when the log was opened
	fill    func(path string, size uint64) (*os.File, error)
	retrier *diskRetrier
	size    uint64        // of a segment
	closing chan struct{} // closed by close
	full    atomic.Bool   // the disk has no room for a whole spare segment; changes under mu
	filled  chan struct{} // gets a value when full becomes true; has a buffer of one
	lent    atomic.Bool   // a snapshot may use the free room; see Store.WithReserve

	mu      sync.Mutex
	spare   *os.File // the next segment, already filled
	filling bool
	closed  bool
	busy    sync.WaitGroup
}

func newSegmentFiles(dir string, size int, p *diskRetrier) (*segmentFiles, error) {
	folder, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	spare, err := openSpare(filepath.Join(dir, spareName), int64(size))
	if err != nil {
		return nil, err
	}
	return &segmentFiles{
		FS: walfs.New(), dir: dir, folder: folder, fill: fillFile, retrier: p, size: uint64(size),
		closing: make(chan struct{}), filled: make(chan struct{}, 1), spare: spare,
	}, nil
}

// checkFolder returns an error if the folder of the log was replaced since the log was opened, for
// example by a volume that was mounted on it late. The segments in the new folder can have the same
// names as those of this log.
func (s *segmentFiles) checkFolder() error {
	folder, err := os.Stat(s.dir)
	if err == nil && !os.SameFile(folder, s.folder) {
		return fmt.Errorf("%s no longer is the folder in which this node has opened its log: restart the node", s.dir)
	}
	return err
}

// segmentNames returns the names of the segments in a folder, sorted by their first index.
func segmentNames(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".wal") && datadir.Owns(inLogFolder(e.Name())) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// ListDir implements types.VFS. It lists only the log's own segments, because raft-wal would take a
// foreign file for an unknown segment and delete it, or would report it as damage.
func (s *segmentFiles) ListDir(dir string) ([]string, error) { return segmentNames(dir) }

// Create implements types.VFS.
func (s *segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	create := func() (*segmentFile, error) { return s.createSegment(filepath.Join(dir, name), size) }
	f, err := create()
	switch {
	case isDiskFull(err): // the log is being opened or closed, or else createSegment would have waited
		return &pendingSegment{create: create}, nil
	case err != nil:
		return nil, err
	}
	return f, nil
}

// createSegment creates the file of a segment. On a full disk it begins empty, and its appends use the reserve.
func (s *segmentFiles) createSegment(path string, size uint64) (*segmentFile, error) {
	var f *os.File
	err := s.retrier.retry(func() (err error) {
		if err := s.checkFolder(); err != nil {
			return err
		}
		f, err = s.useSpare(path)
		if f == nil && err == nil {
			f, err = s.fill(path, size)
		}
		if isDiskFull(err) {
			err = s.writeWithReserve(0, func() (err error) {
				f, err = s.fill(path, 0)
				return err
			})
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	s.retrier.log.Trace("created a segment", "file", path)
	s.prepareSpare()
	return &segmentFile{File: f, files: s, isNew: true}, nil
}

// Delete implements types.VFS. It needs no sync: the list of segments no longer has the file, so
// raft-wal deletes the file again if it reappears after a power failure.
func (s *segmentFiles) Delete(dir, name string) error {
	err := s.checkFolder()
	if err == nil {
		err = os.Remove(filepath.Join(dir, name))
	}
	s.retrier.log.Trace("deleted a segment", "file", filepath.Join(dir, name), "error", err)
	return err
}

// OpenWriter implements types.VFS.
func (s *segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &segmentFile{File: f, files: s}, nil
}

// close waits for background work. The spare segment stays on the disk, so that no other writer
// takes its room.
func (s *segmentFiles) close() error {
	s.mu.Lock()
	if !s.closed {
		close(s.closing)
	}
	s.closed = true
	s.mu.Unlock()
	s.busy.Wait()
	if f := s.takeSpare(); f != nil {
		return f.Close()
	}
	return nil
}

// fillFile creates a file of the given size, filled with zeros, and syncs it. It removes the file
// on failure.
func fillFile(path string, size uint64) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	disk.Adopt(path)
	if err := writeZeros(f, size); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	return f, nil
}

// writeZeros extends a file to size bytes, and syncs it.
func writeZeros(f *os.File, size uint64) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	zeros := make([]byte, 256<<10)
	for off := uint64(info.Size()); off < size; off += uint64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(uint64(len(zeros)), size-off)], int64(off)); err != nil {
			return err
		}
	}
	return f.Sync()
}

// segmentFile is one open file of the log.
type segmentFile struct {
	*os.File
	files *segmentFiles
	isNew bool // the directory entry is not synced yet
}

// WriteAt implements types.WritableFile. On a full disk it waits for room instead of failing. An
// error would make the leader step down, although its successor's disk is probably full too.
func (f *segmentFile) WriteAt(b []byte, off int64) (n int, err error) {
	write := func() error {
		n, err = f.File.WriteAt(b, off)
		return err
	}
	if isDiskFull(write()) {
		_ = f.files.retrier.retry(func() error { // err has the outcome
			if isDiskFull(f.files.writeWithReserve(len(b), write)) {
				return err
			}
			return nil
		})
	}
	return n, err
}

// Sync implements types.WritableFile. raft-wal never calls it concurrently.
func (f *segmentFile) Sync() error {
	if !f.isNew {
		return disk.SyncData(f.File)
	}
	err := disk.SyncTogether(func() error { return disk.SyncData(f.File) },
		func() error { return disk.SyncDir(f.files.dir) })
	f.isNew = err != nil
	return err
}
