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

// PutBack undoes a repair whose cause is gone. If a snapshot or a segment is missing, a repair sets
// aside the intact segments after it. If that happens on a majority of the nodes, no leader can
// supply the entries of those segments again.
//
// batches names the folders of files that earlier repairs have set aside. PutBack searches them for
// a former list of segments whose files are all intact again, and whose entries continue the
// snapshot that ends at index snapshot and reach the last acknowledged entry. It restores that list
// and returns its folder, or "" if there is none. The caller then inspects the log again.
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

// readAllSegments returns the segments of the log and of the set-aside folders in batches, by ID.
// The second map gives the folder of each segment, or "" if the log itself has the segment.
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

// position returns the last entry of the range that ends a complete batch of a segment.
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

// restoreList makes a former list of segments the present one. It puts the files back before it
// commits the list, so that PutBack runs again after a crash in between.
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
