package snapshotstore

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/seal"
)

// Create implements raft.SnapshotStore.
func (s *Store) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	id := fmt.Sprintf("%d-%d-%d", term, index, time.Now().UnixMilli())
	dir := filepath.Join(s.dir, id+unfinished)
	s.log.Info("creating new snapshot", "path", dir)
	if err := cmp.Or(disk.MkdirAll(s.dir), disk.Mkdir(dir)); err != nil {
		return nil, err
	}
	d, err := newDraft(dir, raft.SnapshotMeta{
		Version: v, ID: id, Index: index, Term: term, Configuration: c, ConfigurationIndex: configIndex,
	}, s.key)
	if err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	return &sink{draft: d, store: s}, nil
}

// sink implements raft.SnapshotSink. It waits for the disk only twice: once to sync all files
// together, and once to sync the renaming of their folder. The sink of hashicorp/raft syncs file by
// file, which takes longer, and a node cannot vote while it installs a snapshot.
type sink struct {
	*draft
	store  *Store
	closed bool // Raft closes a sink again after the state machine has closed it
}

// ID implements raft.SnapshotSink.
func (s *sink) ID() string { return s.meta.ID }

// Cancel implements raft.SnapshotSink.
func (s *sink) Cancel() error {
	if s.closed {
		return nil
	}
	s.closed = true
	return errors.Join(s.state.Close(), datadir.RemoveFolder(s.store.dataDir, folderName(s.ID()+unfinished)))
}

// Close implements raft.SnapshotSink.
func (s *sink) Close() error {
	if s.closed {
		return nil
	}
	err := s.finish(s.store.Watch)
	if err == nil {
		err = os.Rename(s.dir, filepath.Join(s.store.dir, s.ID()))
	}
	if err != nil {
		return errors.Join(err, s.Cancel())
	}
	s.closed = true
	err = s.store.Watch.run(func() error { return disk.SyncDir(s.store.dir) })
	err = errors.Join(err, s.state.Close())
	if err != nil {
		return err
	}
	return s.store.deleteOld()
}

// draft writes the files of a snapshot to a folder, in the format of hashicorp/raft. The caller of
// newDraft must close the file in the field state.
type draft struct {
	dir      string
	meta     raft.SnapshotMeta
	stream   io.WriteCloser // encrypts to buffered
	buffered *bufio.Writer  // writes to state and crc
	state    *os.File
	crc      hash.Hash64
}

func newDraft(dir string, meta raft.SnapshotMeta, key seal.DiskKey) (*draft, error) {
	f, err := disk.Create(filepath.Join(dir, "state.bin"))
	if err != nil {
		return nil, err
	}
	d := &draft{dir: dir, meta: meta, state: f, crc: crc64.New(crc64.MakeTable(crc64.ECMA))}
	d.buffered = bufio.NewWriter(io.MultiWriter(f, d.crc))
	d.stream = key.NewWriter(d.buffered, streamContext(meta))
	return d, nil
}

// Write implements io.Writer.
func (d *draft) Write(b []byte) (int, error) { return d.stream.Write(b) }

// finish adds the metadata, and makes the content of the folder durable.
func (d *draft) finish(watch Watch) (err error) {
	if err := errors.Join(d.stream.Close(), d.buffered.Flush()); err != nil {
		return err
	}
	d.meta.Size, err = d.state.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	// Syncing a large file takes long on a healthy disk too, so it happens outside of watch.
	if d.meta.Size > syncEvery {
		if err := d.state.Sync(); err != nil {
			return err
		}
	}
	meta, err := json.Marshal(libraryMeta{d.meta, d.crc.Sum(nil)})
	if err != nil {
		return err
	}
	sum, err := checksumOf(d.meta)
	if err != nil {
		return err
	}
	syncs := []func() error{d.state.Sync, func() error { return disk.SyncDir(d.dir) }}
	smallFiles := map[string]string{"meta.json": string(meta), checksumFile: sum}
	for name, line := range smallFiles {
		f, err := disk.Create(filepath.Join(d.dir, name))
		if err != nil {
			return err
		}
		defer f.Close() // the sync reports a failed write
		if _, err := fmt.Fprintln(f, line); err != nil {
			return err
		}
		syncs = append(syncs, f.Sync)
	}
	return watch.run(func() error { return disk.SyncTogether(syncs...) })
}

// Watch runs a small write and notices if the disk is slow; see raftlog.Store.WatchWrite. It may be nil.
type Watch func(write func() error) error

func (w Watch) run(write func() error) error {
	if w == nil {
		return write()
	}
	return w(write)
}
