package snapshotstore

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/datadir"
)

// folderName returns the name of the folder of a snapshot within the data directory.
func folderName(id string) string { return path.Join(snapshotsFolder, id) }

// storedIDs returns the IDs of the complete snapshots, damaged or not. The name of a snapshot is
// not enough for a folder to count: it must also hold one of the files of a snapshot. After an
// error, the IDs are those that could be listed.
func storedIDs(dataDir string) (ids []string, err error) {
	names, err := datadir.Files(dataDir, snapshotsFolder)
	for _, name := range names {
		// A dot marks a folder that is being written or deleted.
		if id := path.Base(path.Dir(name)); id != snapshotsFolder && !strings.Contains(id, ".") {
			ids = append(ids, id)
		}
	}
	return slices.Compact(ids), err
}

// latestFirst is the order in which Raft expects snapshots.
func latestFirst(a, b *raft.SnapshotMeta) int {
	return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
}

// List implements raft.SnapshotStore.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.listAll()
	return all[:min(len(all), s.keep)], err
}

// listAll returns the snapshots with readable metadata, the latest first. It skips the others with
// a warning, and leaves them to Inspect at the next start.
func (s *Store) listAll() (all []*raft.SnapshotMeta, err error) {
	ids, err := storedIDs(s.dataDir)
	if len(ids) == 0 {
		return nil, err
	}
	for _, id := range ids {
		meta, failure := readMeta(filepath.Join(s.dir, id))
		err = errors.Join(err, failure)
		if failure == nil {
			all = append(all, &meta.SnapshotMeta)
		}
	}
	if err != nil {
		s.log.Warn("ignoring snapshots that cannot be read", "error", err)
	}
	slices.SortFunc(all, latestFirst)
	return all, nil
}

// deleteOld deletes the snapshots beyond the latest ones.
func (s *Store) deleteOld() error {
	all, err := s.listAll()
	for _, meta := range all[min(len(all), s.keep):] {
		s.log.Info("reaping snapshot", "path", filepath.Join(s.dir, meta.ID))
		err = errors.Join(err, s.delete(meta.ID))
	}
	return err
}

// delete removes a snapshot. It first renames the folder, so that a crash leaves an unfinished
// snapshot instead of a damaged one. If the folder also holds foreign files, it stays with these
// files, and gets its name back.
func (s *Store) delete(id string) error {
	dir := filepath.Join(s.dir, id)
	if err := os.Rename(dir, dir+unfinished); err != nil {
		return err
	}
	if err := datadir.RemoveFolder(s.dataDir, folderName(id+unfinished)); err != nil {
		return err
	}
	if err := os.Rename(dir+unfinished, dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
