package snapshotstore

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hashicorp/raft"
)

// TestSyncFile checks that SyncFile finds the file that Raft's snapshot store is writing.
func TestSyncFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	_, trans := raft.NewInmemTransport("")
	sink, err := store.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		t.Fatal(err)
	}
	defer sink.Cancel()
	w := NewWriter(sink, nil)
	file, err := w.SyncFile(dir, sink)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := w.sync(); err != nil {
		t.Error(err)
	}
}

func TestWriter(t *testing.T) {
	t.Parallel()
	var to bytes.Buffer
	closing := make(chan struct{})
	p := NewWriter(&to, closing)
	for _, part := range []string{"a", "bc", ""} {
		if n, err := p.Write([]byte(part)); n != len(part) || err != nil {
			t.Fatalf("Write(%q): %d, %v", part, n, err)
		}
	}
	if to.String() != "abc" {
		t.Errorf("wrote %q, want \"abc\"", to.String())
	}
	synced := 0
	p.sync = func() error { synced++; return nil }
	for range 3 {
		if _, err := p.Write(make([]byte, syncEvery/2)); err != nil {
			t.Fatal(err)
		}
	}
	if synced != 1 {
		t.Errorf("synced %d times after 1.5 times syncEvery bytes, want 1", synced)
	}
	full := errors.New("the disk is full")
	p.sync = func() error { return full }
	if _, err := p.Write(make([]byte, syncEvery/2)); !errors.Is(err, full) {
		t.Errorf("a disk that is full: %v, want %v", err, full)
	}
	close(closing)
	if _, err := p.Write([]byte("d")); !errors.Is(err, errClosing) {
		t.Errorf("closing: %v, want %v", err, errClosing)
	}
}
