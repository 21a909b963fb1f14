package raftlog

import (
	"io"
	"sync/atomic"
)

// pendingSegment is a new last segment for whose file the disk had no inode when the log was opened. The node
// starts all the same, as it does on a disk without room. The first write waits until the file can be created.
type pendingSegment struct {
	create func() (*segmentFile, error)
	file   atomic.Pointer[segmentFile]
}

// WriteAt implements types.WritableFile. raft-wal never calls it concurrently.
func (p *pendingSegment) WriteAt(b []byte, off int64) (int, error) {
	if p.file.Load() == nil {
		f, err := p.create()
		if err != nil {
			return 0, err
		}
		p.file.Store(f)
	}
	return p.file.Load().WriteAt(b, off)
}

// ReadAt implements types.WritableFile.
func (p *pendingSegment) ReadAt(b []byte, off int64) (int, error) {
	if f := p.file.Load(); f != nil {
		return f.ReadAt(b, off)
	}
	return 0, io.EOF
}

// Sync implements types.WritableFile.
func (p *pendingSegment) Sync() error {
	if f := p.file.Load(); f != nil {
		return f.Sync()
	}
	return nil
}

// Close implements types.WritableFile.
func (p *pendingSegment) Close() error {
	if f := p.file.Load(); f != nil {
		return f.Close()
	}
	return nil
}
