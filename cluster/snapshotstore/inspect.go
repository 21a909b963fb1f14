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

// PutBack adds the files that a snapshot lacks, from the given folders of files that were set aside
// (batches). A damaged snapshot is set aside as a whole, but an operator may return only an intact
// copy of the damaged file.
func PutBack(dataDir string, batches []string) error {
	ids, _ := storedIDs(dataDir) // Inspect reports the error
	for _, id := range ids {
		if err := datadir.Complete(dataDir, folderName(id), batches); err != nil {
			return fmt.Errorf("putting files of the snapshot %s back: %w", id, err)
		}
	}
	return nil
}

// Inspect reads all snapshots to their end, and changes none. Unless key is zero, a snapshot that
// key does not authenticate counts as damaged. The error names all files that the operating system
// refuses to read.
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

// DiscardInterrupted sets the latest snapshot aside if its installation was interrupted: the node
// stopped after it had stored the snapshot, and before it had truncated the log. The node has not
// acknowledged that snapshot, and still has the earlier state and log.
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

// SetDamagedAside sets the damaged snapshots aside. Raft would refuse to start if all stored
// snapshots were damaged.
func (s *Inspection) SetDamagedAside() error { return s.setAside(s.damaged...) }

// setAside sets the files of the given snapshots aside. A crash in the middle leaves a snapshot
// with missing files, which the next start sets aside as damaged.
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
