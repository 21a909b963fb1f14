package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	walsegment "github.com/hashicorp/raft-wal/segment"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/seal"
)

// Log is the log on the disk. It implements raft.LogStore.
type Log struct {
	wal     *wal.WAL
	log     hclog.Logger
	dir     string
	files   *segmentFiles
	retrier *diskRetrier
	ackFile *ackFile

	// writeMu is held by each write and by Close. raft-wal panics or hangs if it is closed under a write.
	writeMu sync.Mutex

	segmentSize int
	key         seal.DiskKey // encrypts the entries, unless it is zero

	unreadable chan struct{}
	damaged    atomic.Uint64 // the last entry that could not be read
}

// Open applies the repair that Inspect planned and opens the log. Files with unusable entries are set aside.
func (r *Recovery) Open(log hclog.Logger) (*Log, error) {
	dir := Dir(r.dir)
	if err := disk.MkdirAll(dir); err != nil {
		return nil, err
	}
	if err := r.repair(); err != nil {
		return nil, fmt.Errorf("repairing the log %s: %w", dir, err)
	}
	l, err := openSegments(dir, r.segmentSize, log)
	if err != nil {
		return nil, err
	}
	l.ackFile = r.ackFile
	l.retrier.open()
	l.files.prepareSpare()
	return l, nil
}

// openSegments opens or creates the files of a log. The result has no ackFile, and retries no write.
func openSegments(dir string, segmentSize int, log hclog.Logger) (*Log, error) {
	p := &diskRetrier{log: log}
	files, err := newSegmentFiles(dir, segmentSize, p)
	if err != nil {
		return nil, err
	}
	w, err := wal.Open(dir, wal.WithLogger(log), wal.WithSegmentSize(segmentSize),
		wal.WithSegmentFiler(walsegment.NewFiler(dir, files)),
		wal.WithMetaStore(retryingMetaStore{new(metadb.BoltMetaDB), p, files}))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening the log %s: %w", dir, err), files.close())
	}
	return &Log{
		wal: w, log: log, dir: dir, files: files, retrier: p, segmentSize: segmentSize,
		unreadable: make(chan struct{}, 1),
	}, nil
}

// FirstIndex implements raft.LogStore.
func (l *Log) FirstIndex() (uint64, error) { return l.wal.FirstIndex() }

// LastIndex implements raft.LogStore.
func (l *Log) LastIndex() (uint64, error) { return l.wal.LastIndex() }

// GetLog implements raft.LogStore. It reports a damaged entry as not found, so that Raft sends a
// snapshot to a follower that needs the entry.
func (l *Log) GetLog(index uint64, e *raft.Log) error {
	err := l.read(index, e)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	l.log.Error("a log entry cannot be read", "index", index, "log", l.dir, "error", err)
	l.damaged.Store(index)
	select {
	case l.unreadable <- struct{}{}:
	default:
	}
	return raft.ErrLogNotFound
}

func (l *Log) read(index uint64, e *raft.Log) error {
	if err := l.readStored(index, e); err != nil {
		return err
	}
	return openEntry(l.key, e)
}

// readStored returns an entry as it is on the disk.
func (l *Log) readStored(index uint64, e *raft.Log) (err error) {
	defer func() { // raft-wal's decoder panics on some damaged entries
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	if err := l.wal.GetLog(index, e); err != nil {
		return err
	}
	if e.Index != index {
		return fmt.Errorf("%w: found entry %d instead", ErrDamaged, e.Index)
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l *Log) StoreLogs(es []*raft.Log) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.wal.StoreLogs(encryptEntries(l.key, es)); err != nil || len(es) == 0 {
		return err
	}
	last := es[len(es)-1]
	if err := l.ackFile.acknowledge(Position{Term: last.Term, Index: last.Index}); err != nil {
		// The append has succeeded. The ackFile is only needed to detect later damage.
		l.log.Warn("failed to record the last acknowledged entry", "file", ackFileName, "error", err)
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (l *Log) DeleteRange(first, last uint64) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	end, err := l.wal.LastIndex()
	if err != nil {
		return err
	}
	if last >= end { // the log will end before first
		to := Position{Index: first - 1}
		var e raft.Log
		if l.read(to.Index, &e) == nil {
			to.Term = e.Term
		}
		if err := l.ackFile.truncateTo(to); err != nil {
			return err
		}
	}
	return l.wal.DeleteRange(first, last)
}

// Blocked returns the disk error that currently delays writes, or nil.
func (l *Log) Blocked() error { return l.retrier.blocked() }

// Unreadable yields a value when an entry could not be read.
func (l *Log) Unreadable() <-chan struct{} { return l.unreadable }

// Damaged reports whether index is the last entry that could not be read.
func (l *Log) Damaged(index uint64) bool { return l.damaged.Load() == index }

// Size returns the disk space of the log in bytes.
func (l *Log) Size() (int64, error) {
	_, size, err := l.newestSegments(math.MaxInt64)
	return size, err
}

// FirstWithin returns the index at which the log would begin if it kept only the newest segments
// that together fit into the given size. The last segment is always included.
func (l *Log) FirstWithin(bytes int64) (uint64, error) {
	first, _, err := l.newestSegments(bytes)
	return first, err
}

func (l *Log) newestSegments(bytes int64) (first uint64, size int64, err error) {
	names, err := segmentNames(l.dir)
	for _, name := range slices.Backward(names) {
		info, err := os.Stat(filepath.Join(l.dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			break // compacted concurrently, like all older segments
		}
		if err != nil {
			return 0, 0, err
		}
		size += info.Size()
		if size > bytes && first > 0 {
			break
		}
		if _, err := fmt.Sscanf(name, "%d-", &first); err != nil {
			return 0, 0, err
		}
	}
	return first, size, err
}

// Close closes the log. A write that waits for the disk fails, and any other write completes first.
func (l *Log) Close() error {
	l.retrier.close()
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	return errors.Join(l.files.close(), l.wal.Close())
}

// entryCodec is raft-wal's encoding of entries.
var entryCodec wal.BinaryCodec

func decodeEntry(b []byte) (*raft.Log, error) {
	l := new(raft.Log)
	return l, entryCodec.Decode(b, l)
}
