package snapshotstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/seal"
)

// On a node with a disk key, state.bin is a stream of that key. It is bound to the snapshot's metadata,
// so it also authenticates the last entry and the members. The size and the checksum in meta.json are
// those of the file, so Inspect finds damage without the key.

// streamContext leaves out the size, which is not known yet when a snapshot begins.
func streamContext(meta raft.SnapshotMeta) string {
	meta.Size = 0
	b, _ := json.Marshal(meta) // the type has only numbers and texts
	return "snapshot " + string(b)
}

// encryptingSink encrypts the state on its way to a sink of the library.
type encryptingSink struct {
	raft.SnapshotSink
	stream io.WriteCloser
	closed bool // Raft closes a sink again after the state machine has closed it
}

// Write implements io.Writer.
func (s *encryptingSink) Write(b []byte) (int, error) { return s.stream.Write(b) }

// Close implements raft.SnapshotSink.
func (s *encryptingSink) Close() error {
	if s.closed {
		return nil
	}
	s.closed = true
	if err := s.stream.Close(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	return s.SnapshotSink.Close()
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
func FinishRewrite(dataDir string) error { return disk.FinishReplacements(folder(dataDir)) }

// Rewrite replaces the readable snapshots with copies that the key to encrypts. from decrypts the present
// ones. Either key may be zero, and otherwise they are the same.
//
// A copy keeps its ID, which the library cannot do. After a recovery with peers.json, two snapshots end
// at the same entry, and only their IDs say which has the present members.
func (s *Inspection) Rewrite(from, to seal.DiskKey) error {
	for _, meta := range s.readable {
		dir := filepath.Join(folder(s.dataDir), meta.ID)
		state, err := openState(dir, *meta, from)
		if err != nil {
			return err
		}
		if state.encrypted == to.IsZero() {
			err = disk.ReplaceDir(dir, func(next string) error { return writeSnapshot(next, *meta, state, to) })
		}
		if err = errors.Join(err, state.Close()); err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

// writeSnapshot writes the files of a snapshot to dir, in the format of the library.
func writeSnapshot(dir string, meta raft.SnapshotMeta, state io.Reader, key seal.DiskKey) error {
	f, err := os.OpenFile(filepath.Join(dir, "state.bin"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	crc := crc64.New(crc64.MakeTable(crc64.ECMA))
	w := key.NewWriter(io.MultiWriter(f, crc), streamContext(meta))
	if _, err = io.Copy(w, state); err == nil {
		err = w.Close()
	}
	if err == nil {
		meta.Size, err = f.Seek(0, io.SeekCurrent)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	b, err := json.Marshal(libraryMeta{meta, crc.Sum(nil)})
	if err != nil {
		return err
	}
	if err := disk.WriteFile(filepath.Join(dir, "meta.json"), append(b, '\n')); err != nil {
		return err
	}
	_, err = addChecksum(dir)
	return err
}
