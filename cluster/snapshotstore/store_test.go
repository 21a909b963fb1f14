package snapshotstore

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

// TestDamagedSnapshotMetadata damages each byte of meta.json and of its checksum. Open must fail or
// return the original metadata.
func TestDamagedSnapshotMetadata(t *testing.T) {
	t.Parallel()
	store, err := Open(t.TempDir(), 2, seal.DiskKey{}, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("")
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "127.0.0.1:1"}, {ID: "n2", Address: "127.0.0.1:2", Suffrage: raft.Nonvoter}}}
	sink, err := store.Create(1, 20, 3, members, 7, trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte("state")); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	read := func() (*raft.SnapshotMeta, error) {
		meta, content, err := store.Open(sink.ID())
		if err != nil {
			return nil, err
		}
		return meta, content.Close()
	}
	want, err := read()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"meta.json", checksumFile} {
		file := filepath.Join(store.dir, sink.ID(), name)
		whole, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for i := range whole {
			whole[i] ^= 1
			if err := os.WriteFile(file, whole, 0o600); err != nil {
				t.Fatal(err)
			}
			if got, err := read(); err == nil && !reflect.DeepEqual(got, want) {
				t.Errorf("byte %d of %s is damaged: got %+v, want %+v or an error", i, name, got, want)
			}
			whole[i] ^= 1
		}
		if err := os.WriteFile(file, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(store.dir, sink.ID(), checksumFile)); err != nil {
		t.Fatal(err)
	}
	if got, err := read(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("a snapshot of an earlier release: got %+v, %v, want %+v", got, err, want)
	}
}
