package snapshotstore

import (
	"bytes"
	"hash/crc64"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

func TestConcurrentCRCEqualsTheSequentialOne(t *testing.T) {
	t.Parallel()
	file := make([]byte, 100_003)
	rand.NewChaCha8([32]byte{}).Read(file) // never fails
	for _, size := range []int64{0, 1, 2, 255, 100_003} {
		want := crc64.Checksum(file[:size], crc64.MakeTable(crc64.ECMA))
		for _, parts := range []int64{1, 2, 3, 16} {
			if got, err := concurrentCRC(bytes.NewReader(file[:size]), size, parts); err != nil || got != want {
				t.Errorf("%d bytes in %d parts: got %x, %v, want %x", size, parts, got, err, want)
			}
		}
	}
}

// TestDamagedStateIsNoticed checks that Inspect and Open verify the state, and that SkipChecksum
// exempts only one Open.
func TestDamagedStateIsNoticed(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), hclog.NewNullLogger()
	store, err := Open(dir, 2, seal.DiskKey{}, log)
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("")
	sink, err := store.Create(1, 20, 3, raft.Configuration{}, 7, trans)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := sink.Write([]byte("state")); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	intact, err := Inspect(dir, seal.DiskKey{}, log)
	if err != nil || len(intact.Damage) > 0 || intact.Latest().Index != 20 {
		t.Fatalf("an intact snapshot: got %+v, %v, want index 20", intact, err)
	}

	if err := os.WriteFile(filepath.Join(store.dir, sink.ID(), "state.bin"), []byte("stale"), 0o600); err != nil {
		t.Fatal(err)
	}
	if found, err := Inspect(dir, seal.DiskKey{}, log); err != nil || len(found.Damage) != 1 {
		t.Errorf("a damaged snapshot: got %+v, %v, want one damage", found, err)
	}
	store.SkipChecksum(intact.Latest())
	_, content, err := store.Open(sink.ID())
	if err != nil {
		t.Fatalf("the first Open: %v", err)
	}
	content.Close()
	if _, _, err := store.Open(sink.ID()); err == nil {
		t.Error("the second Open has accepted a damaged state")
	}
}
