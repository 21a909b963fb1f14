package raftlog

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walsegment "github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// segmentList is raft-wal's list of segments as it will be after the repair.
type segmentList struct {
	types.PersistentState
	segmentSize int   // the size of one file
	changed     bool  // the list differs from the one on disk
	truncateAt  int64 // the new size of the last segment, or noTruncation
}

// noTruncation means that the last segment keeps its size.
const noTruncation = -1

// entryRange is a series of entries without a gap.
type entryRange struct {
	first, last uint64
	segments    []segment
	damaged     bool // the last segment is damaged after index last
}

// end returns the last index, or 0 for an empty range, and the last configuration entry.
func (r entryRange) end() (last uint64, configuration *raft.Log) {
	if r.last < r.first {
		return 0, nil
	}
	for _, s := range r.segments {
		for _, b := range s.batches {
			if b.config != nil && b.config.Index <= r.last {
				configuration = b.config
			}
		}
	}
	return r.last, configuration
}

func sealed(s types.SegmentInfo) bool { return !s.SealTime.IsZero() }

// contradicts reports whether the readable parts of the file f differ from its entry in the list.
func (f segment) contradicts(listed types.SegmentInfo) bool {
	headerDiffers := f.BaseIndex != listed.BaseIndex || f.Codec != listed.Codec
	if !f.badHeader && headerDiffers {
		return true
	}
	return sealed(listed) && f.indexStart != 0 && f.indexStart != listed.IndexStart
}

// matchesFiles reports whether the list is consistent with the files, has no gap, and has only its
// last segment open. Damaged or missing files do not invalidate the list.
func (l *segmentList) matchesFiles(files map[uint64]segment) bool {
	for i, s := range l.Segments {
		f, found := files[s.ID]
		isLast := i == len(l.Segments)-1
		if s.ID >= l.NextSegmentID || s.MinIndex < s.BaseIndex || sealed(s) == isLast {
			return false
		}
		if !isLast {
			leavesGap := l.Segments[i+1].BaseIndex != s.MaxIndex+1
			if s.MaxIndex < s.MinIndex || leavesGap {
				return false
			}
		}
		if found && f.contradicts(s) {
			return false
		}
	}
	return len(l.Segments) > 0 || len(files) == 0
}

// rebuild derives the list from the files. If two segments overlap, the newer one wins, because it
// replaced the end of the log.
func (l *segmentList) rebuild(files map[uint64]segment) {
	l.PersistentState = types.PersistentState{}
	l.changed = true
	for _, id := range slices.Sorted(maps.Keys(files)) {
		l.NextSegmentID = id + 1
		if files[id].badHeader {
			continue
		}
		s := files[id].SegmentInfo
		l.Segments = slices.DeleteFunc(l.Segments, func(old types.SegmentInfo) bool {
			return old.BaseIndex >= s.BaseIndex
		})
		s.MinIndex, s.SizeLimit, s.CreateTime = s.BaseIndex, uint32(l.segmentSize), time.Now()
		l.Segments = append(l.Segments, s)
	}
	for i := range l.Segments[:max(len(l.Segments), 1)-1] {
		s := &l.Segments[i]
		f := files[s.ID]
		s.SealTime = time.Now()
		s.IndexStart = f.indexStart
		s.MaxIndex = min(f.last(), l.Segments[i+1].BaseIndex-1)
	}
}

// findRanges returns the ranges of readable entries, and the highest index that appears in the
// files or the list.
func (r *Recovery) findRanges(files map[uint64]segment) (runs []entryRange, end uint64) {
	broken := true // the first segment starts a new range
	for _, info := range r.Segments {
		s, found := files[info.ID]
		s.SegmentInfo = info
		last, whole := s.last(), s.lastAfterDamage == 0 && !(s.badHeader && s.trailingData)
		if sealed(info) {
			whole = found && last >= info.MaxIndex && s.indexStart != 0
			last = info.MaxIndex
			if !whole {
				last, _ = s.lastBatchUpTo(info.MaxIndex)
			}
		}
		end = max(end, last, s.lastAfterDamage, info.MaxIndex)
		if broken || runs[len(runs)-1].last+1 != info.MinIndex {
			runs = append(runs, entryRange{first: info.MinIndex, last: info.MinIndex - 1})
		}
		if current := &runs[len(runs)-1]; last >= info.MinIndex || whole {
			current.last = max(current.last, last)
			current.segments = append(current.segments, s)
			current.damaged = !whole
		}
		broken = !whole
		if broken {
			r.addDamage(walsegment.FileName(info), fmt.Sprintf("entries after %d cannot be read", last))
		}
	}
	return runs, end
}

// selectRange keeps only the range that continues the snapshot. Entries after a gap are unusable,
// and entries before a gap only help other nodes to catch up. A log that ends before the snapshot
// is dropped, because raft-wal could not append to it.
func (r *Recovery) selectRange(runs []entryRange, snapshot uint64) entryRange {
	r.truncateAt = noTruncation
	if len(r.Segments) == 0 && !r.changed {
		return entryRange{} // a new log
	}
	chosen := entryRange{first: snapshot + 1, last: snapshot}
	for _, run := range runs {
		if run.first <= snapshot+1 && snapshot <= run.last {
			chosen = run
		}
	}
	keepsWholeLog := len(runs) == 1 && !chosen.damaged && len(chosen.segments) > 0
	r.changed = r.changed || !keepsWholeLog
	r.Segments = nil
	for _, s := range chosen.segments {
		r.Segments = append(r.Segments, s.SegmentInfo)
	}
	r.prepareLastSegment(chosen)
	return chosen
}

// prepareLastSegment ensures that the list ends with a segment that accepts new entries.
func (r *Recovery) prepareLastSegment(chosen entryRange) {
	if len(chosen.segments) == 0 {
		r.addSegment(chosen.last + 1)
		return
	}
	s := chosen.segments[len(chosen.segments)-1]
	last := &r.Segments[len(r.Segments)-1]
	switch {
	case chosen.damaged: // reopen the segment with its readable part
		last.SealTime, last.IndexStart, last.MaxIndex = time.Time{}, 0, 0
		_, r.truncateAt = s.lastBatchUpTo(chosen.last)
	case sealed(*last):
		r.addSegment(chosen.last + 1)
	case s.indexStart != 0:
		// The process stopped after it sealed this segment and before it created the next one,
		// possibly on a full disk. raft-wal would refuse every write in this state.
		last.SealTime, last.IndexStart, last.MaxIndex = time.Now(), s.indexStart, chosen.last
		r.addSegment(chosen.last + 1)
	case s.trailingData: // raft-wal must not read this data as entries
		_, r.truncateAt = s.lastBatchUpTo(chosen.last)
		r.changed = true
	}
}

// addSegment appends an empty segment. raft-wal creates its file when it opens the log.
func (r *Recovery) addSegment(base uint64) {
	r.changed = true
	r.Segments = append(r.Segments, types.SegmentInfo{
		ID: r.NextSegmentID, BaseIndex: base, MinIndex: base, SizeLimit: uint32(r.segmentSize),
		Codec: wal.CodecBinaryV1, CreateTime: time.Now(),
	})
	r.NextSegmentID++
}
