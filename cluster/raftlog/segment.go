package raftlog

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// A segment is one file of raft-wal's log. raft-wal verifies only the last batch of the last
// segment, and treats unreadable data there as a torn write. To detect damage, this file parses the
// format of raft-wal v0.4:
//
//	0          4              8            16           24           32
//	| magic    | 0     | vsn  | base index | segment ID | codec      | frames …
//
// A frame has a header of 8 bytes and a payload that is padded to a multiple of 8. A commit frame
// has no payload and ends a batch. It holds the CRC-32C of all bytes since the previous commit
// frame. Zeros follow the last frame.
//
//	0      1          4                      8
//	| type | 0        | length, or checksum  | payload …
const (
	segmentMagic = 0x58eb6b0d
	headerBytes  = 32
	frameBytes   = 8

	frameEntry  = 1
	frameIndex  = 2
	frameCommit = 3
)

// segment describes the content of a segment file.
type segment struct {
	types.SegmentInfo
	batches         []batch // the valid batches before the first damage
	indexStart      uint64  // offset of the index that ends a sealed segment, or 0
	lastAfterDamage uint64  // the last readable entry after the first damage, or 0
	badHeader       bool    // the header is invalid, so no batches were read
	trailingData    bool    // a torn write or damaged data follows the batches
}

// batch is a group of entries that were written together.
type batch struct {
	last   uint64
	term   uint64    // of the last entry
	end    int64     // offset in the file
	config *raft.Log // the last configuration entry of the batch
}

// lastBatchUpTo finds the last batch that ends at or before index. It returns the last index and
// the end offset of that batch.
func (s *segment) lastBatchUpTo(index uint64) (last uint64, end int64) {
	last = s.BaseIndex - 1
	for _, b := range s.batches {
		if b.last <= index {
			last, end = b.last, b.end
		}
	}
	return last, end
}

// last returns the last index before the first damage, or BaseIndex-1 if no entry is readable.
func (s *segment) last() uint64 {
	last, _ := s.lastBatchUpTo(math.MaxUint64)
	return last
}

// readSegment reads the header and all batches of a file.
func readSegment(b []byte) (s segment) {
	s.badHeader = len(b) < headerBytes || binary.LittleEndian.Uint64(b) != segmentMagic
	if !s.badHeader {
		s.BaseIndex = binary.LittleEndian.Uint64(b[8:])
		s.ID = binary.LittleEndian.Uint64(b[16:])
		s.Codec = binary.LittleEndian.Uint64(b[24:])
		s.readBatches(b)
		_, end := s.lastBatchUpTo(math.MaxUint64)
		b = b[max(end, headerBytes):]
	}
	s.trailingData = bytes.Count(b, []byte{0}) < len(b)
	return s
}

func (s *segment) readBatches(b []byte) {
	next := batch{last: s.BaseIndex - 1}
	var indexStart uint64
	start, damaged := 0, false // start is where the checksum of the next batch begins
	for at := headerBytes; at+frameBytes <= len(b); {
		size := uint64(binary.LittleEndian.Uint32(b[at+4:]))
		body := b[at+frameBytes:]
		switch b[at] {
		case frameCommit:
			whole := crc32.Checksum(b[start:at], castagnoli) == uint32(size)
			start, size = at+frameBytes, 0
			next.end = int64(start)
			damaged = damaged || !whole
			switch {
			case !damaged:
				s.batches = append(s.batches, next)
				s.indexStart = indexStart
			case whole:
				s.lastAfterDamage = next.last
			}
			next.config = nil
		case frameEntry, frameIndex:
			if size > uint64(len(body)) {
				return
			}
			if b[at] == frameIndex {
				indexStart = uint64(at + frameBytes)
				break
			}
			next.last, next.term = next.last+1, termIn(body[:size])
			if c := configurationIn(body[:size]); c != nil {
				next.config = c
			}
		default: // zeros, or damage
			return
		}
		at += frameBytes + int(size+7)&^7
	}
}

// termIn returns the term of an entry, which follows its index. It returns 0 for a malformed entry.
func termIn(b []byte) (term uint64) {
	if _, n := binary.Uvarint(b); n > 0 {
		term, _ = binary.Uvarint(b[n:])
	}
	return term
}

// configurationIn returns the entry if it changes the configuration. An entry begins with its
// index, its term and its type, as varints.
func configurationIn(b []byte) *raft.Log {
	rest := b
	for range 2 {
		_, n := binary.Uvarint(rest)
		if n <= 0 {
			return nil
		}
		rest = rest[n:]
	}
	if !bytes.HasPrefix(rest, []byte{byte(raft.LogConfiguration)}) {
		return nil
	}
	l, err := decodeEntry(b)
	if err != nil {
		return nil
	}
	return l
}
