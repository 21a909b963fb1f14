package raftlog

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft-wal/metadb"
	walsegment "github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
)

// PutBack undoes a repair whose cause is gone. A missing snapshot or segment makes a repair set the intact
// segments after it aside. If that happens on a majority, no leader can supply their entries again.
//
// It looks in batches for a former list of segments that is whole again, continues snapshot, and reaches the
// last acknowledged entry. It returns the batch with that list, or "". The caller inspects the log again.
func (r *Recovery) PutBack(batches []string, snapshot uint64) (string, error) {
	acknowledged := r.ackFile.get().last
	if r.metaLost || len(r.Segments) == 0 || acknowledged.Term == 0 {
		return "", nil // without the term, an older log could pass for the lost one
	}
	files, places, err := readAllSegments(r.dir, batches)
	if err != nil {
		return "", err
	}
	for _, batch := range batches {
		former := &Recovery{dir: filepath.Join(r.dir, batch)}
		if err := former.readMetadata(files); err != nil {
			return "", err
		}
		list := former.PersistentState
		runs, _ := former.findRanges(files)
		end := former.selectRange(runs, snapshot).position()
		if len(former.Damage) == 0 && !end.Behind(acknowledged) && !r.writtenSince(list, files) {
			return batch, r.restoreList(list, places)
		}
	}
	return "", nil
}

// readAllSegments returns the segments of the log and of the batches by ID, and the batch of each one
// that the log lacks.
func readAllSegments(dir string, batches []string) (map[uint64]segment, map[uint64]string, error) {
	files, places := map[uint64]segment{}, map[uint64]string{}
	for _, batch := range slices.Concat([]string{""}, batches) {
		found, err := (&Recovery{dir: filepath.Join(dir, batch)}).readFiles()
		if err != nil {
			return nil, nil, err
		}
		for id, s := range found {
			if _, known := files[id]; !known {
				files[id], places[id] = s, batch
			}
		}
	}
	return files, places, nil
}

// position returns the end of the last whole batch of the range.
func (r entryRange) position() (end Position) {
	for _, s := range r.segments {
		for _, b := range s.batches {
			if b.last <= r.last {
				end = Position{Term: b.term, Index: b.last}
			}
		}
	}
	return end
}

// writtenSince reports whether the log has entries in a segment that is newer than a former list.
func (r *Recovery) writtenSince(list types.PersistentState, files map[uint64]segment) bool {
	for _, id := range r.segmentIDs {
		if id >= list.NextSegmentID && len(files[id].batches) > 0 {
			return true
		}
	}
	return false
}

// restoreList makes a former list the present one. Its files come first, so a crash repeats PutBack.
func (r *Recovery) restoreList(list types.PersistentState, places map[uint64]string) error {
	for _, s := range list.Segments {
		if batch := places[s.ID]; batch != "" {
			if err := datadir.PutBack(r.dir, batch, inLogFolder(walsegment.FileName(s))); err != nil {
				return err
			}
		}
	}
	list.NextSegmentID = max(list.NextSegmentID, r.NextSegmentID)
	var db metadb.BoltMetaDB
	if _, err := db.Load(Dir(r.dir)); err != nil {
		return err
	}
	return errors.Join(db.CommitState(list), db.Close(), disk.SyncDir(Dir(r.dir)))
}
