package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// ErrDamaged is wrapped by all errors about a corrupt entry or file.
var ErrDamaged = errors.New("damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// The checksum of an entry is kept in raft.Log.Extensions, which Raft stores and replicates
// unchanged. Nodes of earlier releases ignore it, and their entries have none.
//
//	0         1                 5
//	| version | CRC-32C         |
//
// It covers type (1 byte), term (8), index (8), all little endian, and the data.
const (
	checksumVersion = 0xc1
	checksumBytes   = 5
)

// EnsureChecksum verifies the checksum of an entry, or gives it one if it has none yet.
func EnsureChecksum(l *raft.Log) error {
	if len(l.Extensions) > 0 {
		return VerifyChecksum(l)
	}
	ext := make([]byte, 0, checksumBytes)
	ext = append(ext, checksumVersion)
	l.Extensions = binary.LittleEndian.AppendUint32(ext, checksum(l))
	return nil
}

// VerifyChecksum returns an error that wraps ErrDamaged if the entry does not match its checksum.
// Entries written by earlier releases have no checksum and pass.
func VerifyChecksum(l *raft.Log) error {
	switch {
	case len(l.Extensions) == 0:
		return nil
	case len(l.Extensions) != checksumBytes || l.Extensions[0] != checksumVersion:
		return fmt.Errorf("log entry %d: %w: unknown checksum format", l.Index, ErrDamaged)
	case binary.LittleEndian.Uint32(l.Extensions[1:]) != checksum(l):
		return fmt.Errorf("log entry %d: %w: its checksum does not match", l.Index, ErrDamaged)
	}
	return nil
}

func checksum(l *raft.Log) uint32 {
	var head [17]byte
	head[0] = byte(l.Type)
	binary.LittleEndian.PutUint64(head[1:], l.Term)
	binary.LittleEndian.PutUint64(head[9:], l.Index)
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, l.Data)
}
