package snapshotstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cluster/raftlog"
)

// TestUncommittedSnapshots checks that the first uncommitted snapshot is known after a restart.
func TestUncommittedSnapshots(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "snapshots"), 0o700); err != nil {
		t.Fatal(err)
	}
	expect := func(what string, first uint64) {
		t.Helper()
		u, err := OpenUncommitted(dir) // as after a crash
		if err != nil {
			t.Fatal(err)
		}
		for index := uint64(1); index < 10; index++ {
			if got, want := u.Has(index), first != 0 && index >= first; got != want {
				t.Errorf("%s: a snapshot at %d may never be committed: %t, want %t", what, index, got, want)
			}
		}
	}
	u, err := OpenUncommitted(dir)
	if err != nil {
		t.Fatal(err)
	}
	expect("at first", 0)
	if err := u.Add(5); err != nil {
		t.Fatal(err)
	}
	expect("one is stored", 5)
	if err := errors.Join(u.Add(8), u.Remove(5)); err != nil {
		t.Fatal(err)
	}
	expect("the second is not committed yet", 8)
	if err := u.Remove(9); err != nil {
		t.Fatal(err)
	}
	expect("all are committed", 0)
}

func TestEndingAtInDirectoryWithBrackets(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node[1]")
	want := filepath.Join(folder(dir), "2-7-100")
	if err := os.MkdirAll(want, 0o700); err != nil {
		t.Fatal(err)
	}
	if got := EndingAt(dir, raftlog.Position{Term: 2, Index: 7}); len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
