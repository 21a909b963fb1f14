package snapshotstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/seal"
)

// On a node with a disk key, state.bin is encrypted with that key. The encryption is bound to the
// snapshot's metadata, so it also authenticates the last entry and the members. The size and the
// checksum in meta.json are those of the encrypted file, so Inspect finds damage without the key.

// streamContext returns the text that binds an encrypted state to its metadata. It leaves out the
// size, which is not known yet when a snapshot begins.
func streamContext(meta raft.SnapshotMeta) string {
	meta.Size = 0
	b, _ := json.Marshal(meta) // the type has only numbers and texts
	return "snapshot " + string(b)
}

// stateFile is an open state.bin. It reads the state in clear.
type stateFile struct {
	*io.SectionReader
	io.Closer
	encrypted bool
}

// openState opens the state of the snapshot in dir, and decrypts it if it is encrypted.
func openState(dir string, meta raft.SnapshotMeta, key seal.DiskKey) (stateFile, error) {
	f, err := os.Open(filepath.Join(dir, "state.bin"))
	if err != nil {
		return stateFile{}, err
	}
	state := stateFile{Closer: f}
	info, err := f.Stat()
	if err == nil {
		state.SectionReader = io.NewSectionReader(f, 0, info.Size())
		state.encrypted, err = seal.IsEncryptedStream(f)
	}
	if err == nil && state.encrypted {
		state.SectionReader, err = key.NewReader(state.SectionReader, streamContext(meta))
	}
	if err != nil {
		return stateFile{}, errors.Join(fmt.Errorf("%s: %w", f.Name(), err), f.Close())
	}
	return state, nil
}

// FinishRewrite cleans up after an interrupted Rewrite. It must precede Inspect.
func FinishRewrite(dataDir string) error {
	return disk.FinishReplacements(folder(dataDir), datadir.OwnsBelow(snapshotsFolder))
}

// Rewrite encrypts or decrypts the readable snapshots. from is the key of the present files, and to
// is the key of their copies. A zero key means no encryption. If neither is zero, they are the same.
//
// A copy keeps the ID of its original, which the store of hashicorp/raft cannot do. The ID matters
// after a recovery with peers.json: two snapshots then end at the same entry, and only their IDs
// tell which one has the present members.
func (s *Inspection) Rewrite(from, to seal.DiskKey) error {
	for _, meta := range s.readable {
		dir := filepath.Join(folder(s.dataDir), meta.ID)
		state, err := openState(dir, *meta, from)
		if err != nil {
			return err
		}
		wantEncrypted := !to.IsZero()
		if state.encrypted != wantEncrypted {
			err = disk.ReplaceDir(dir, datadir.OwnsBelow(snapshotsFolder), func(next string) error {
				return writeSnapshot(next, *meta, state, to)
			})
		}
		err = errors.Join(err, state.Close())
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

// writeSnapshot writes the files of a snapshot to dir, in the format of hashicorp/raft.
func writeSnapshot(dir string, meta raft.SnapshotMeta, state io.Reader, key seal.DiskKey) error {
	d, err := newDraft(dir, meta, key)
	if err != nil {
		return err
	}
	_, err = io.Copy(d, state)
	if err == nil {
		err = d.finish(nil)
	}
	return errors.Join(err, d.state.Close())
}
