package replica

import (
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/disk"
)

// copyMark records that the state is a copy from a snapshot, and has not matched the majority's
// state hash since. A copy has the faults of its source, so the two must not outvote a third node
// when hashes are compared. An empty file keeps the mark across a restart.
type copyMark struct {
	file string        // "" keeps the mark in memory only
	end  atomic.Uint64 // the last index of the copied snapshot; 1 after a restart, and 0 without a mark
	mu   sync.Mutex    // held while the file changes
}

// load reads the mark. A file that cannot be examined counts as present.
func (c *copyMark) load(file string) {
	c.file = file
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		c.end.Store(1)
	}
}

// set marks the state as a copy of a snapshot. It does not sync, because the file is in the folder that
// the snapshot's own writes sync.
func (c *copyMark) set(end uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end.Store(end)
	if c.file == "" {
		return nil
	}
	err := os.WriteFile(c.file, nil, 0o600)
	disk.Adopt(c.file)
	return err
}

// confirm is called when the state hash at index equals the majority's. It clears the mark unless
// index precedes the end of the copied snapshot. If it returns true, the caller must call
// removeFile.
func (c *copyMark) confirm(index uint64) bool {
	end := c.end.Load()
	return end != 0 && index >= end && c.end.CompareAndSwap(end, 0)
}

// removeFile deletes the file, unless the state was marked again.
func (c *copyMark) removeFile() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.end.Load() == 0 && c.file != "" {
		// If the file stays, the next start only treats the state as a copy until its next comparison.
		_ = os.Remove(c.file)
	}
}

// IsUnconfirmedCopy reports whether the state comes from another node's snapshot or from a restore, and
// has not matched a majority's hash since.
func (r *Replica) IsUnconfirmedCopy() bool { return r.hasher.copied.end.Load() != 0 }
