package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"

	"github.com/edsrzf/mmap-go"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
)

// Position identifies a log entry.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Behind reports whether a log that ends at p is less up-to-date than one that ends at q. Terms are
// compared first, as in a Raft election.
func (p Position) Behind(q Position) bool {
	if p.Term != q.Term {
		return p.Term < q.Term
	}
	return p.Index < q.Index
}

// ackFileName is the name of the ackFile in the data directory.
const ackFileName = "acknowledged"

// ackFile is a second copy of this node's last acknowledged entry, term and vote. Without it, a
// damaged log could not be distinguished from a short one.
//
// The file is written after the log or raft.db, without a sync. It survives a crash of the process.
// After a power failure it may be older than the log, which is harmless. Only for a deliberate
// truncation is the file written first, and synced. It is therefore never ahead of an intact log.
//
// The file is memory-mapped, because a system call for every append would cost 2 % of the CPU.
//
//	0       4         8            16           24      32          40     44        48
//	| magic | version | last index | last term  | term  | vote term | vote | CRC-32C |
//
// All numbers are little endian. vote is the CRC-32C of the candidate's ID.
type ackFile struct {
	name string
	mu   sync.Mutex
	file mmap.MMap
	ackState
}

// ackState is the content of an ackFile.
type ackState struct {
	last     Position
	term     uint64
	voteTerm uint64
	vote     uint32
}

const (
	ackFileMagic   = 0x6b636167
	ackFileVersion = 1
	ackFileSize    = 48
)

// openAckFile opens the ackFile in dir. A file that is missing, damaged or in another format is
// replaced by an empty one, so the log and raft.db are trusted as they are.
func openAckFile(dir string) (*ackFile, error) {
	name := filepath.Join(dir, ackFileName)
	b, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	state, ok := decodeAckState(b)
	if !ok && len(b) > 0 {
		if err := datadir.SetAside(dir, ackFileName); err != nil {
			return nil, err
		}
	}
	if !ok {
		if err := disk.WriteFile(name, ackState{}.encode()); err != nil {
			return nil, err
		}
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	mapped, err := mmap.Map(f, mmap.RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("mapping %s into memory: %w", name, err)
	}
	return &ackFile{name: name, file: mapped, ackState: state}, nil
}

func (s ackState) encode() []byte {
	b := make([]byte, 0, ackFileSize)
	b = binary.LittleEndian.AppendUint32(b, ackFileMagic)
	b = binary.LittleEndian.AppendUint32(b, ackFileVersion)
	for _, v := range []uint64{s.last.Index, s.last.Term, s.term, s.voteTerm} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	b = binary.LittleEndian.AppendUint32(b, s.vote)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeAckState reports false if b is damaged or in another format. ackFile draws the layout.
func decodeAckState(b []byte) (ackState, bool) {
	if len(b) != ackFileSize {
		return ackState{}, false
	}
	magic := binary.LittleEndian.Uint32(b)
	version := binary.LittleEndian.Uint32(b[4:])
	if magic != ackFileMagic || version != ackFileVersion {
		return ackState{}, false
	}
	const checksumAt = ackFileSize - 4
	if binary.LittleEndian.Uint32(b[checksumAt:]) != crc32.Checksum(b[:checksumAt], castagnoli) {
		return ackState{}, false
	}
	return ackState{
		last: Position{
			Index: binary.LittleEndian.Uint64(b[8:]),
			Term:  binary.LittleEndian.Uint64(b[16:]),
		},
		term:     binary.LittleEndian.Uint64(b[24:]),
		voteTerm: binary.LittleEndian.Uint64(b[32:]),
		vote:     binary.LittleEndian.Uint32(b[40:]),
	}, true
}

func (f *ackFile) get() ackState {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ackState
}

// acknowledge records that the log reaches p. The position never moves backwards here, so a node
// that lost the end of its log remembers the loss until it has caught up.
func (f *ackFile) acknowledge(p Position) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.last.Behind(p) {
		return nil
	}
	f.last = p
	return f.write()
}

// truncateTo durably records that the log is about to be truncated to p.
func (f *ackFile) truncateTo(p Position) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !p.Behind(f.last) {
		return nil
	}
	f.last = p
	return f.writeSynced()
}

// reset clears the file durably.
func (f *ackFile) reset() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ackState = ackState{}
	return f.writeSynced()
}

func (f *ackFile) setTerm(term uint64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.term = term
	return f.write()
}

func (f *ackFile) setVote(term uint64, candidate []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.voteTerm, f.vote = term, crc32.Checksum(candidate, castagnoli)
	return f.write()
}

// write copies the state into the mapped file. f.mu is held. Some file systems allocate space when
// a page changes, so a full disk causes a memory fault, which write returns as an error.
func (f *ackFile) write() (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("writing to the mapped file: %v", fault)
		}
	}()
	copy(f.file, f.encode())
	return nil
}

// writeSynced writes the state and flushes it to disk.
func (f *ackFile) writeSynced() error {
	if err := f.write(); err != nil {
		return err
	}
	return f.file.Flush()
}

func (f *ackFile) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.file.Unmap()
}
