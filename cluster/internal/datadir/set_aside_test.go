package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

const segment = "wal/00000000000000000001-0000000000000000.wal"

var (
	nodeFiles = []string{"credentials.json", "grove.json"}
	dataFiles = []string{
		"acknowledged", "raft.db", "snapshots/2-10-17000/meta.json", "snapshots/2-10-17000/state.bin", segment, "wal/wal-meta.db",
	}
	foreignFiles = []string{
		"grove.json~", "lost+found/#12", "notes.txt.tmp", "old.rewriting/a", "snapshots/2-10-17000.bak/meta.json",
		"snapshots/2-10-17000/meta.json~", "snapshots/2024-10-15/a.snap", "snapshots/a.tmp", "snapshots/daily/a.snap",
		"standby/notes", "upload-mine.tmp", segment + ".bak", "wal/copy.wal", "wal/lost+found/#13",
		"archive-2026.tmp", "set-aside/20261231/raft.db", "snapshots/12-31-2026/meta.json",
	}
)

// directoryWith returns a directory in which each file contains its name.
func directoryWith(t *testing.T, names ...[]string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range slices.Concat(names...) {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func wantFiles(t *testing.T, dir string, names ...[]string) {
	t.Helper()
	var got []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			got = append(got, name)
		}
		return err
	})
	want := slices.Sorted(slices.Values(slices.Concat(names...)))
	if slices.Sort(got); err != nil || !slices.Equal(got, want) {
		t.Errorf("got the files\n%q (%v), want\n%q", got, err, want)
	}
}

func below(folder string, names ...[]string) (moved []string) {
	for _, name := range slices.Concat(names...) {
		moved = append(moved, folder+"/"+name)
	}
	return moved
}

func TestSupersededDataIsSetAsideAndDeletedLater(t *testing.T) {
	dir := directoryWith(t, nodeFiles, dataFiles, foreignFiles)
	if marked, err := FinishSuperseded(dir); marked || err != nil {
		t.Fatalf("without a mark: got %t, %v", marked, err)
	}
	if err := MarkSuperseded(dir); err != nil {
		t.Fatal(err)
	}
	if marked, err := FinishSuperseded(dir); !marked || err != nil {
		t.Fatalf("with a mark: got %t, %v", marked, err)
	}
	wantFiles(t, dir, nodeFiles, foreignFiles, below("set-aside/batch-1", nodeFiles, dataFiles))
	if err := DeleteBatch(dir, "set-aside/batch-1"); err != nil {
		t.Fatal(err)
	}
	wantFiles(t, dir, nodeFiles, foreignFiles)
}

func TestInterruptedMoveContinues(t *testing.T) {
	first := below("set-aside/batch-1", nodeFiles, dataFiles)
	dir := directoryWith(t, nodeFiles, dataFiles[2:], first, []string{pendingFile})
	if _, err := FinishSuperseded(dir); err != nil {
		t.Fatal(err)
	}
	wantFiles(t, dir, nodeFiles, first, below("set-aside/batch-2", nodeFiles, dataFiles[2:]))
}

func TestSavedFileSurvivesAChange(t *testing.T) {
	dir := directoryWith(t, dataFiles)
	if err := Save(dir, nil, []string{segment}); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(dir, segment), 0); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "set-aside/batch-1", segment)); string(got) != segment {
		t.Errorf("got %q, %v, want %q", got, err, segment)
	}
}

func TestKeptBatchIsNeitherListedNorReused(t *testing.T) {
	dir := directoryWith(t, []string{"raft.db", "set-aside/batch-1/raft.db"})
	if _, err := Keep(dir, "set-aside/batch-1"); err != nil {
		t.Fatal(err)
	}
	if err := SetAside(dir, "raft.db"); err != nil {
		t.Fatal(err)
	}
	if got, err := Batches(dir); !slices.Equal(got, []string{"set-aside/batch-2"}) {
		t.Errorf("got the batches %q, %v, want only the second", got, err)
	}
	wantFiles(t, dir, []string{"set-aside/kept-1/raft.db", "set-aside/batch-2/raft.db"})
}

func TestKeepAllLeavesOnlyForeignFiles(t *testing.T) {
	t.Parallel()
	earlier := []string{"raft.db"}
	dir := directoryWith(t, nodeFiles, dataFiles, foreignFiles, below("set-aside/batch-1", earlier), []string{pendingFile})
	kept, err := KeepAll(dir)
	if want := filepath.Join(dir, "set-aside/kept-2"); err != nil || kept != want {
		t.Fatalf("got %s, %v, want %s", kept, err, want)
	}
	if _, err := KeepAll(dir); err == nil {
		t.Error("got no error for a directory without a node's files")
	}
	wantFiles(t, dir, foreignFiles, below("set-aside/kept-1", earlier), below("set-aside/kept-2", nodeFiles, dataFiles))
	for _, name := range slices.Concat(nodeFiles, dataFiles) {
		if got, err := os.ReadFile(filepath.Join(kept, name)); string(got) != name {
			t.Errorf("%s: got %q, %v, want its former content", name, got, err)
		}
	}
}
