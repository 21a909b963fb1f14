package snapshotstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
)

// Inspection is the result of reading all snapshots of a data directory. It exists because Raft
// falls back to an older snapshot if one is damaged, but still uses the index of the damaged one.
type Inspection struct {
	// Damage has an error for each snapshot with a wrong checksum, or a cut or missing file.
	Damage []error

	dataDir  string
	readable []*raft.SnapshotMeta // the latest first
	damaged  []string             // IDs
}

// PutBack completes each snapshot with its files from batches that were set aside. A damaged
// snapshot is set aside as a whole, but an operator may return only the file that was damaged.
func PutBack(dataDir string, batches []string) error {
	ids, _ := storedIDs(dataDir) // Inspect reports it
	for _, id := range ids {
		if err := datadir.Complete(dataDir, folderName(id), batches); err != nil {
			return fmt.Errorf("putting files of the snapshot %s back: %w", id, err)
		}
	}
	return nil
}

// Inspect reads all snapshots to their end, and changes none. Unless key is zero, a snapshot that it does
// not authenticate counts as damaged. The error names all files that the system refuses to read.
func Inspect(dataDir string, key seal.DiskKey, log hclog.Logger) (*Inspection, error) {
	store := &Store{log: log, dataDir: dataDir, dir: folder(dataDir), key: key}
	found := &Inspection{dataDir: dataDir}
	ids, faults := storedIDs(dataDir) // a crash can leave more snapshots than Raft keeps
	for _, id := range ids {
		meta, err := store.check(id)
		switch {
		case err == nil:
			found.readable = append(found.readable, meta)
		case disk.IsFault(err):
			faults = errors.Join(faults, err)
		default:
			found.damaged = append(found.damaged, id)
			found.Damage = append(found.Damage,
				fmt.Errorf("the snapshot %s: %w: %v", filepath.Join(store.dir, id), raftlog.ErrDamaged, err))
		}
	}
	if faults != nil {
		return nil, fmt.Errorf("reading the snapshots: %w", faults)
	}
	slices.SortFunc(found.readable, latestFirst)
	return found, nil
}

// check returns the metadata of a snapshot as it is stored, if Open accepts the snapshot.
func (s *Store) check(id string) (*raft.SnapshotMeta, error) {
	meta, err := verifyState(filepath.Join(s.dir, id))
	if err != nil {
		return nil, err
	}
	s.SkipChecksum(meta)
	_, content, err := s.Open(id)
	if err != nil {
		return nil, err
	}
	return &meta, content.Close()
}

// Latest returns the latest readable snapshot, or the zero value.
func (s *Inspection) Latest() raft.SnapshotMeta {
	if len(s.readable) == 0 {
		return raft.SnapshotMeta{}
	}
	return *s.readable[0]
}

// DiscardInterrupted sets the latest snapshot aside if the node stopped while it installed it, before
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
	interrupted := s.readable[0].ID
	s.readable = rest.readable
	return s.setAside(interrupted)
}

// SetDamagedAside sets the damaged snapshots aside. Raft would not start if there were no others.
func (s *Inspection) SetDamagedAside() error { return s.setAside(s.damaged...) }

// setAside moves the files of snapshots. A crash in between leaves damaged snapshots, which the next start moves.
func (s *Inspection) setAside(ids ...string) error {
	for _, id := range ids {
		names, err := datadir.Files(s.dataDir, folderName(id))
		if err == nil {
			err = datadir.SetAside(s.dataDir, names...)
		}
		if err == nil {
			err = datadir.RemoveFolder(s.dataDir, folderName(id))
		}
		if err != nil {
			return fmt.Errorf("setting the snapshot %s aside: %w", id, err)
		}
	}
	return nil
}
