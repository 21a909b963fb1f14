package snapshotstore

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

// TestRewriteKeepsSnapshots takes a snapshot through both forms. Raft must always get the same state and
// metadata.
func TestRewriteKeepsSnapshots(t *testing.T) {
	t.Parallel()
	dir, key, log := t.TempDir(), seal.DiskKey{1}, hclog.NewNullLogger()
	state := bytes.Repeat([]byte("a name "), 20_000)
	store, err := Open(dir, 2, key, log)
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("")
	sink, err := store.Create(1, 20, 3, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a:1"}}}, 7, trans)
	if err != nil {
		t.Fatal(err)
	}
	_, err = sink.Write(state)
	if err = errors.Join(err, sink.Close(), sink.Close()); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(store.dir, sink.ID(), "state.bin")
	read := func() *raft.SnapshotMeta {
		t.Helper()
		meta, content, err := store.Open(sink.ID())
		if err != nil {
			t.Fatal(err)
		}
		defer content.Close()
		if got, err := io.ReadAll(content); !bytes.Equal(got, state) || meta.Size != int64(len(state)) {
			t.Errorf("got %d bytes, %v and the size %d, want the state of %d", len(got), err, meta.Size, len(state))
		}
		if stored, err := os.ReadFile(file); bytes.Contains(stored, []byte("a name")) != store.key.IsZero() {
			t.Errorf("got a file that begins with %.20q, %v, want it in clear: %t", stored, err, store.key.IsZero())
		}
		return meta
	}
	want := read()
	for _, store.key = range []seal.DiskKey{key, {}, {}, key} {
		found, err := Inspect(dir, seal.DiskKey{}, log)
		if err == nil {
			err = errors.Join(errors.Join(found.Damage...), found.Rewrite(key, store.key))
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := read(); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		if store.key.IsZero() {
			store.key = key
			if _, _, err := store.Open(sink.ID()); err == nil {
				t.Error("a store with a key has opened a snapshot in clear")
			}
		}
	}

	if err := os.Truncate(file, 100); err != nil {
		t.Fatal(err)
	}
	if found, err := Inspect(dir, seal.DiskKey{}, log); err != nil || len(found.Damage) != 1 {
		t.Errorf("a short file: got %+v, %v, want it damaged", found, err)
	}
}

// TestAlteredMetadataIsRefused edits meta.json and repairs its checksum, which needs no key.
func TestAlteredMetadataIsRefused(t *testing.T) {
	t.Parallel()
	key, log := seal.DiskKey{1}, hclog.NewNullLogger()
	for old, altered := range map[string]string{
		`"a:1"`: `"b:1"`, `"Suffrage":0`: `"Suffrage":1`, `"Index":20`: `"Index":21`, `"Term":3`: `"Term":4`,
		`"ConfigurationIndex":7`: `"ConfigurationIndex":8`, `"Version":1`: `"Version":0`,
	} {
		dir := t.TempDir()
		store, err := Open(dir, 2, key, log)
		if err != nil {
			t.Fatal(err)
		}
		_, trans := raft.NewInmemTransport("")
		sink, err := store.Create(1, 20, 3, raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "a:1"}}}, 7, trans)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(store.dir, sink.ID(), "meta.json")
		err = sink.Close()
		meta, readErr := os.ReadFile(file)
		meta = bytes.Replace(meta, []byte(old), []byte(altered), 1)
		unchecked := os.Remove(filepath.Join(filepath.Dir(file), checksumFile))
		if err = errors.Join(err, readErr, unchecked, os.WriteFile(file, meta, 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := store.Open(sink.ID()); err == nil {
			t.Errorf("%s: got an open snapshot, want an error", altered)
		}
		if found, err := Inspect(dir, key, log); err != nil || len(found.Damage) != 1 || found.Latest().Index != 0 {
			t.Errorf("%s: got %+v, %v, want it damaged", altered, found, err)
		}
	}
}
