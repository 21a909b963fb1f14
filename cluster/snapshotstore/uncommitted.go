package snapshotstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
)

// Uncommitted records the snapshots that may never be committed. These are the snapshots that this
// node received from a leader or an operator, until an entry at or after their end is committed. A
// snapshot of the node's own state is always committed.
//
// A file keeps the lowest of their last indexes across a restart. The zero value has no file.
type Uncommitted struct {
	// Watch, which is optional, notices slow writes. Set it before the first change.
	Watch Watch

	file string

	mu   sync.Mutex
	ends []uint64 // the last entries of the snapshots
}

// OpenUncommitted reads the record in a data directory.
func OpenUncommitted(dataDir string) (*Uncommitted, error) {
	u := &Uncommitted{file: filepath.Join(folder(dataDir), "uncommitted")}
	b, err := os.ReadFile(u.file)
	if errors.Is(err, fs.ErrNotExist) {
		return u, nil
	}
	if err != nil {
		return nil, err
	}
	first, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", u.file, err)
	}
	u.ends = []uint64{first}
	return u, nil
}

// Has reports whether a snapshot that ends at index may never be committed.
func (u *Uncommitted) Has(index uint64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.ends) > 0 && index >= slices.Min(u.ends)
}

// Add records a received snapshot. Call it before storing one.
func (u *Uncommitted) Add(index uint64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.set(append(slices.Clone(u.ends), index))
}

// Remove forgets the snapshots that end at or before index. Call it when the entries up to index
// are committed.
func (u *Uncommitted) Remove(index uint64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	committed := func(end uint64) bool { return end <= index }
	return u.set(slices.DeleteFunc(slices.Clone(u.ends), committed))
}

// set stores ends, and updates the file if their minimum changed. u.mu is held.
func (u *Uncommitted) set(ends []uint64) (err error) {
	switch {
	case u.file == "": // the record is only in memory
	case len(ends) == 0 && len(u.ends) == 0: // there is no file to remove
	case len(ends) == 0:
		err = u.Watch.run(func() error { return errors.Join(os.Remove(u.file), disk.SyncDir(filepath.Dir(u.file))) })
	case len(u.ends) == 0 || slices.Min(ends) != slices.Min(u.ends):
		err = u.Watch.run(func() error { return disk.WriteFile(u.file, fmt.Appendln(nil, slices.Min(ends))) })
	}
	if err == nil {
		u.ends = ends
	}
	return err
}

// EndingAt returns the folders of the complete snapshots whose last entry is end.
func EndingAt(dataDir string, end raftlog.Position) []string {
	var found []string
	entries, _ := os.ReadDir(folder(dataDir)) // a missing folder has no snapshots
	prefix := fmt.Sprintf("%d-%d-", end.Term, end.Index)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) && !strings.HasSuffix(e.Name(), unfinished) {
			found = append(found, filepath.Join(folder(dataDir), e.Name()))
		}
	}
	return found
}
