package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func createFiles(t *testing.T, parent string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(parent, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func wantFiles(t *testing.T, parent string, want ...string) {
	t.Helper()
	if got, err := fs.Glob(os.DirFS(parent), "*/*"); !slices.Equal(got, want) {
		t.Errorf("got the files %v, %v, want %v", got, err, want)
	}
}

func ownInTest(name string) bool { return name == "wal" || name == "wal/old" || name == "wal/new" }

func TestReplaceDirKeepsForeignFiles(t *testing.T) {
	parent := t.TempDir()
	createFiles(t, parent, "mine.rewriting/a", "mine.rewritten/a", "wal/old", "wal/notes", "wal.rewriting/old~")
	if err := FinishReplacements(parent, ownInTest); err != nil {
		t.Fatal(err)
	}
	err := ReplaceDir(filepath.Join(parent, "wal"), ownInTest, func(next string) error {
		createFiles(t, next, "new")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	wantFiles(t, parent, "mine.rewriting/a", "mine.rewritten/a", "wal/new", "wal/notes", "wal/old~")
}

func TestReplaceDir(t *testing.T) {
	parent, failure := t.TempDir(), errors.New("the disk is full")
	createFiles(t, parent, "wal/old")
	for _, c := range []struct {
		err  error
		want string
	}{{failure, "wal/old"}, {nil, "wal/new"}} {
		err := ReplaceDir(filepath.Join(parent, "wal"), ownInTest, func(next string) error {
			createFiles(t, next, "new")
			return c.err
		})
		if !errors.Is(err, c.err) {
			t.Errorf("got %v, want %v", err, c.err)
		}
		wantFiles(t, parent, c.want)
	}
}

func TestCrashInReplaceDir(t *testing.T) {
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"while the copy is written":       {[]string{"wal/old", "wal.rewriting/new"}, "wal/old"},
		"while the old folder is deleted": {[]string{"wal/old", "wal.rewritten/new"}, "wal/new"},
		"before the last rename":          {[]string{"wal.rewritten/new"}, "wal/new"},
	} {
		t.Run(name, func(t *testing.T) {
			parent := t.TempDir()
			createFiles(t, parent, c.files...)
			if err := FinishReplacements(parent, ownInTest); err != nil {
				t.Fatal(err)
			}
			wantFiles(t, parent, c.want)
		})
	}
}

func TestReplaceDirRefusesALink(t *testing.T) {
	parent := t.TempDir()
	createFiles(t, parent, "elsewhere/old")
	link := filepath.Join(parent, "wal")
	if err := os.Symlink("elsewhere", link); err != nil {
		t.Fatal(err)
	}
	if err := ReplaceDir(link, ownInTest, func(string) error { return nil }); err == nil {
		t.Error("got no error, want a refusal of the link")
	}
	wantFiles(t, parent, "elsewhere/old", "wal/old")
}
