package snapshotstore

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
)

// Inspection is the result of reading all snapshots of a data directory. It exists because Raft
// falls back to an older snapshot if one is damaged, but still uses the index of the damaged one.
type Inspection struct {
	// Damage has an error for each snapshot that cannot be read.
	Damage []error

	dataDir  string
	readable []*raft.SnapshotMeta // the latest first
	damaged  []string             // folders
}

// Inspect reads all snapshots to their end. It changes nothing. Unless key is zero, a snapshot that it
// does not authenticate counts as damaged.
func Inspect(dataDir string, key seal.DiskKey, log hclog.Logger) (*Inspection, error) {
	// A crash can leave more snapshots than Raft keeps.
	store, err := Open(dataDir, math.MaxInt, key, log)
	if err != nil {
		return nil, err
	}
	listed, err := store.List()
	if err != nil {
		return nil, fmt.Errorf("opening snapshots: %w", err)
	}
	names, err := os.ReadDir(store.dir)
	if err != nil {
		return nil, fmt.Errorf("opening snapshots: %w", err)
	}
	found, failures := &Inspection{dataDir: dataDir}, map[string]error{}
	for _, meta := range listed { // the latest first
		verified, err := verifyState(filepath.Join(store.dir, meta.ID))
		if failures[meta.ID] = err; err != nil {
			continue
		}
		store.SkipChecksum(verified)
		own, content, err := store.Open(meta.ID)
		if failures[meta.ID] = err; err != nil {
			continue
		}
		content.Close()
		if streamContext(*own) == streamContext(*meta) { // another folder may claim this ID
			found.readable = append(found.readable, meta)
		}
	}
	for _, name := range names {
		why, opened := failures[name.Name()]
		if !name.IsDir() || opened && why == nil {
			continue
		}
		path := filepath.Join(store.dir, name.Name())
		damage := fmt.Errorf("the snapshot %s: %w", path, raftlog.ErrDamaged)
		if why != nil {
			damage = fmt.Errorf("%w: %v", damage, why)
		}
		found.damaged, found.Damage = append(found.damaged, path), append(found.Damage, damage)
	}
	return found, nil
}

// Latest returns the latest readable snapshot, or the zero value.
func (s *Inspection) Latest() raft.SnapshotMeta {
	if len(s.readable) == 0 {
		return raft.SnapshotMeta{}
	}
	return *s.readable[0]
}

// DiscardInterrupted deletes the latest snapshot if the node stopped while it installed it, before
// the log was truncated. The node has not acknowledged such a snapshot, and still has the earlier
// state and log.
func (s *Inspection) DiscardInterrupted(votes *raftlog.Stable) error {
	uncommitted, err := OpenUncommitted(s.dataDir)
	if err != nil || len(s.readable) == 0 || !uncommitted.Has(s.readable[0].Index) {
		return err
	}
	rest := Inspection{readable: s.readable[1:]}
	found, err := votes.Inspect(rest.Latest().Index)
	if err != nil || found.Last == 0 {
		return err
	}
	path := filepath.Join(folder(s.dataDir), s.readable[0].ID)
	s.readable = rest.readable
	return discard(path)
}

// DeleteDamaged deletes the unreadable snapshots. Raft would not start if there were no others.
func (s *Inspection) DeleteDamaged() error {
	for _, path := range s.damaged {
		if err := discard(path); err != nil {
			return fmt.Errorf("deleting a damaged snapshot: %w", err)
		}
	}
	return nil
}

// discard deletes the folder of a snapshot. It renames the folder first: the library ignores that
// name if a crash interrupts the deletion, and the next start deletes the rest.
func discard(path string) error {
	return errors.Join(os.Rename(path, path+unfinished), disk.SyncDir(filepath.Dir(path)),
		os.RemoveAll(path+unfinished))
}
