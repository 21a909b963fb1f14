// Package snapshotstore keeps Raft's snapshots in files. It has the format of the file store of
// hashicorp/raft, and adds a checksum of the metadata, the repair of a damaged folder, and a record
// of the snapshots that may never be committed. The store of hashicorp/raft treats every folder as
// a snapshot, whereas this one ignores foreign files and folders.
package snapshotstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
)

// Store implements raft.SnapshotStore. Each snapshot is a folder:
//
//	state.bin       the state
//	meta.json       the last entry of the snapshot, the members, and the checksum of the state
//	meta.checksum   CRC-32C of meta.json, in hexadecimal; earlier releases do not write it
//
// Without meta.checksum, one wrong byte in a member's address would go unnoticed, and a leader
// could not reach that member.
type Store struct {
	// Watch, which is optional, notices slow writes. Set it before the first snapshot.
	Watch Watch

	log     hclog.Logger
	dataDir string
	dir     string // the folder of the snapshots
	keep    int
	key     seal.DiskKey

	verified atomic.Pointer[raft.SnapshotMeta] // see SkipChecksum
}

const (
	snapshotsFolder = "snapshots"
	checksumFile    = "meta.checksum"
	// unfinished is the name suffix of an incomplete snapshot.
	unfinished = ".tmp"
)

func folder(dataDir string) string { return filepath.Join(dataDir, snapshotsFolder) }

// Open opens the store in a data directory. keep is the number of snapshots to retain. key encrypts
// their state, unless it is zero.
func Open(dataDir string, keep int, key seal.DiskKey, log hclog.Logger) (*Store, error) {
	if err := disk.MkdirAll(folder(dataDir)); err != nil {
		return nil, fmt.Errorf("opening snapshots: %w", err)
	}
	return &Store{log: log.Named("snapshot"), dataDir: dataDir, dir: folder(dataDir), keep: keep, key: key}, nil
}

// checksumOf returns the content of meta.checksum for meta. It leaves out the size, which is not
// known yet when a snapshot begins.
func checksumOf(meta raft.SnapshotMeta) (string, error) {
	meta.Size = 0
	b, err := json.Marshal(meta)
	return fmt.Sprintf("%08x", crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))), err
}

// SkipChecksum tells the store that the caller has just verified the state of the snapshot meta. If
// the next Open is for that snapshot, it skips the checksum, and so saves reading the whole state.
func (s *Store) SkipChecksum(meta raft.SnapshotMeta) { s.verified.Store(&meta) }

// openFile opens the file with the state of a snapshot.
func (s *Store) openFile(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta := s.verified.Swap(nil)
	if meta == nil || meta.ID != id {
		verified, err := verifyState(filepath.Join(s.dir, id))
		if err != nil {
			return nil, nil, err
		}
		meta = &verified
	}
	f, err := os.Open(filepath.Join(s.dir, id, "state.bin"))
	if err != nil {
		return nil, nil, err
	}
	return meta, f, nil
}

// Open implements raft.SnapshotStore.
func (s *Store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, content, err := s.openFile(id)
	if err != nil {
		return nil, nil, err
	}
	if err := s.verify(id, *meta); err != nil {
		return nil, nil, errors.Join(err, content.Close())
	}
	if !s.key.IsZero() {
		content.Close()
		state, err := openState(filepath.Join(s.dir, id), *meta, s.key)
		if err != nil {
			return nil, nil, err
		}
		if !state.encrypted { // a snapshot in clear can be forged without the key
			return nil, nil, errors.Join(fmt.Errorf("snapshot %s is not encrypted, so this node has not written it", id),
				state.Close())
		}
		content = state
		meta.Size = state.Size() // a follower receives that many bytes
	}
	end := raftlog.Position{Index: meta.Index, Term: meta.Term}
	return meta, positionedContent{content, end}, nil
}

// verify returns an error if meta has changed since the snapshot was written.
func (s *Store) verify(id string, meta raft.SnapshotMeta) error {
	dir := filepath.Join(s.dir, id)
	state, err := os.Stat(filepath.Join(dir, "state.bin"))
	if err != nil {
		return err
	}
	want, err := os.ReadFile(filepath.Join(dir, checksumFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	got, err := checksumOf(meta)
	if err != nil {
		return err
	}
	if meta.ID != id || meta.Size != state.Size() || strings.TrimSpace(string(want)) != got {
		return fmt.Errorf("%s: %w: its checksum is wrong", filepath.Join(dir, "meta.json"), raftlog.ErrDamaged)
	}
	return nil
}

// positionedContent is the content of a snapshot together with its last entry. Raft passes only the
// content to a state machine.
type positionedContent struct {
	io.ReadCloser
	end raftlog.Position
}

// EndOf returns the last entry of a snapshot from the content that Raft passes to Restore. It
// returns false if the content is not from a Store.
func EndOf(content io.ReadCloser) (raftlog.Position, bool) {
	for {
		switch r := content.(type) {
		case positionedContent:
			return r.end, true
		case raft.ReadCloserWrapper:
			content = r.WrappedReadCloser()
		default:
			return raftlog.Position{}, false
		}
	}
}
