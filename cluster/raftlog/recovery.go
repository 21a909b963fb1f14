package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	walsegment "github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
)

// Recovery holds the findings of Inspect and the repair that Open will apply.
type Recovery struct {
	// Last is the last entry that can be used. It is 0 if there is none.
	Last uint64
	// Damage has an error for each damaged file.
	Damage []error
	// Missing is the former end of the log if entries after the snapshot are lost, and zero
	// otherwise. Its term is 0 if unknown.
	Missing Position

	configuration *raft.Log // the last usable configuration entry as it is stored, or nil

	dir     string // the data directory
	ackFile *ackFile
	segmentList
	metaLost   bool              // wal-meta.db is damaged or missing
	segmentIDs map[string]uint64 // of all files, by name
}

// Inspect reads the whole log in the data directory, and changes nothing. snapshot is the last
// entry that the latest usable snapshot covers, 0 without one.
func (s *Stable) Inspect(snapshot uint64) (*Recovery, error) {
	r := &Recovery{dir: s.dir, ackFile: s.ackFile, segmentList: segmentList{segmentSize: s.segmentSize}}
	files, err := r.readFiles()
	if err != nil {
		return nil, err
	}
	if err := r.readMetadata(files); err != nil {
		return nil, err
	}
	runs, end := r.findRanges(files)
	chosen := r.selectRange(runs, snapshot)
	r.Last, r.configuration = chosen.end()
	acknowledged := s.ackFile.get().last
	end = max(end, acknowledged.Index)
	if end <= max(r.Last, snapshot) {
		return r, nil
	}
	r.Missing.Index = end
	if acknowledged.Index == end {
		r.Missing.Term = acknowledged.Term
	}
	switch {
	case len(r.Damage) > 0:
	case r.Last == 0 && len(runs) > 0 && runs[0].first > snapshot+1:
		r.Damage = append(r.Damage,
			fmt.Errorf("%s: %w: it has no snapshot of the entries up to %d, and the log begins after them",
				filepath.Join(s.dir, "snapshots"), ErrDamaged, runs[0].first-1))
	default:
		r.Damage = append(r.Damage, fmt.Errorf("%s: %w: it ends at entry %d, and this node has acknowledged entry %d",
			Dir(s.dir), ErrDamaged, r.Last, end))
	}
	return r, nil
}

// Dir returns the folder of the log in a data directory.
func Dir(dir string) string { return filepath.Join(dir, logFolder) }

const logFolder = "wal"

// inLogFolder returns the name of a file of the log within the data directory.
func inLogFolder(name string) string { return logFolder + "/" + name }

func (r *Recovery) addDamage(name, why string) {
	r.Damage = append(r.Damage, fmt.Errorf("%s: %w: %s", filepath.Join(Dir(r.dir), name), ErrDamaged, why))
}

// readFiles parses all segment files and returns them by segment ID.
func (r *Recovery) readFiles() (map[uint64]segment, error) {
	names, err := segmentNames(Dir(r.dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	files, faults := map[uint64]segment{}, []error(nil)
	r.segmentIDs = map[string]uint64{}
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join(Dir(r.dir), name))
		s := readSegment(b)
		if !s.badHeader && walsegment.FileName(s.SegmentInfo) != name {
			s = segment{badHeader: true, trailingData: true}
		}
		if err == nil {
			_, err = fmt.Sscanf(name, "%020d-%016x.wal", &s.BaseIndex, &s.ID)
		}
		files[s.ID] = s
		r.segmentIDs[name] = s.ID
		faults = append(faults, err)
	}
	return files, errors.Join(faults...)
}

// readMetadata reads the segment list, and rebuilds it if it does not match the files.
func (r *Recovery) readMetadata(files map[uint64]segment) error {
	name := filepath.Join(Dir(r.dir), metadb.FileName)
	_, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) && len(files) == 0 {
		return nil
	}
	if err == nil {
		err = checkBolt(name)
	}
	if err == nil {
		r.PersistentState, err = loadState(Dir(r.dir))
	}
	if disk.IsFault(err) {
		return err
	}
	r.metaLost = err != nil
	if !r.metaLost && r.matchesFiles(files) {
		return nil
	}
	r.addDamage(metadb.FileName, "it does not match the segment files and is rebuilt from them")
	r.rebuild(files)
	return nil
}

// loadState reads the segment list. It recovers from the panic of raft-wal on a valid database that
// lacks the list.
func loadState(dir string) (state types.PersistentState, err error) {
	var db metadb.BoltMetaDB
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
		err = errors.Join(err, db.Close())
	}()
	return db.Load(dir)
}

// repair applies the changes that Inspect planned. If a crash interrupts it, the next Inspect
// reaches the same result.
func (r *Recovery) repair() error {
	if err := r.saveAffectedFiles(); err != nil {
		return err
	}
	if !r.changed {
		return nil
	}
	dir := Dir(r.dir)
	if r.metaLost {
		if err := os.Remove(filepath.Join(dir, metadb.FileName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if r.truncateAt != noTruncation {
		name := filepath.Join(dir, walsegment.FileName(r.Segments[len(r.Segments)-1]))
		if err := truncate(name, r.truncateAt); err != nil {
			return err
		}
	}
	var db metadb.BoltMetaDB
	if _, err := db.Load(dir); err != nil {
		return err
	}
	return errors.Join(db.CommitState(r.PersistentState), db.Close(), disk.SyncDir(dir))
}

// saveAffectedFiles sets aside a version of each file that the repair of a damaged log changes, or
// that raft-wal deletes afterwards. If the log is not damaged, nothing is saved, because the
// affected data is only entries that were compacted or never synced.
func (r *Recovery) saveAffectedFiles() error {
	var doomed []string
	unknown := false // a segment is newer than the list
	for _, name := range slices.Sorted(maps.Keys(r.segmentIDs)) {
		if !slices.ContainsFunc(r.Segments, func(s types.SegmentInfo) bool { return walsegment.FileName(s) == name }) {
			doomed = append(doomed, inLogFolder(name))
			unknown = unknown || r.segmentIDs[name] >= r.NextSegmentID
		}
	}
	damaged := len(r.Damage) > 0 || unknown
	affectsFiles := r.changed || len(doomed) > 0
	if !damaged || !affectsFiles {
		return nil
	}
	changing := []string{inLogFolder(metadb.FileName)}
	if r.truncateAt != noTruncation {
		changing = append(changing, inLogFolder(walsegment.FileName(r.Segments[len(r.Segments)-1])))
	}
	return datadir.Save(r.dir, doomed, changing)
}

func truncate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}
