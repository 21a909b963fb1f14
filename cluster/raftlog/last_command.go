package raftlog

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

// LastCommand reads the closed log in dir, and changes nothing. It returns the last entry of type
// LogCommand (nil if there is none) and the last index of the log. Unreadable data after that entry
// is an error.
func LastCommand(dir string, key seal.DiskKey) (command *raft.Log, last uint64, err error) {
	names, err := segmentNames(Dir(dir))
	if err != nil {
		return nil, 0, err
	}
	for _, name := range slices.Backward(names) {
		b, err := os.ReadFile(filepath.Join(Dir(dir), name))
		if err != nil {
			return nil, 0, err
		}
		s := readSegment(b)
		if s.trailingData {
			return nil, 0, fmt.Errorf("%s: %w: its end is unreadable", name, ErrDamaged)
		}
		_, end := s.lastBatchUpTo(math.MaxUint64)
		for _, stored := range slices.Backward(entriesIn(b[:end])) {
			e, err := decodeEntry(stored)
			if err != nil {
				return nil, 0, err
			}
			if last == 0 {
				last = e.Index
			}
			if e.Type == raft.LogCommand {
				return e, last, decryptEntry(key, e)
			}
		}
	}
	return nil, last, nil
}

// entriesIn returns the payloads of the entry frames in the valid part of a segment.
func entriesIn(b []byte) (entries [][]byte) {
	for at := headerBytes; at < len(b); at += frameBytes {
		if b[at] == frameCommit {
			continue
		}
		size := int(binary.LittleEndian.Uint32(b[at+4:]))
		if b[at] == frameEntry {
			entries = append(entries, b[at+frameBytes:][:size])
		}
		at += (size + 7) &^ 7
	}
	return entries
}
