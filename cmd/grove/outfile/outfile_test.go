//go:build unix

package outfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// save writes "new" to the named file.
func save(t *testing.T, name string, stdout io.Writer) {
	t.Helper()
	f, err := Create(t.Context(), name, stdout)
	must(t, err)
	defer f.Close()
	io.WriteString(f, "new")
	must(t, f.Commit())
}

func wantFile(t *testing.T, name string, kind fs.FileMode, content string) {
	t.Helper()
	st, err := os.Lstat(name)
	must(t, err)
	got, err := os.ReadFile(name)
	if err != nil || st.Mode().Type() != kind || string(got) != content {
		t.Errorf("%s is a %v with %q, %v; want a %v with %q", name, st.Mode().Type(), got, err, kind, content)
	}
}

func TestLinksStay(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	must(t, os.MkdirAll(at("disk/backups"), 0o700))
	must(t, os.WriteFile(at("old"), []byte("old"), 0o644))
	for link, target := range map[string]string{
		"to-old": "old", "chain": at("to-old"), "dangling": "missing", "folder": "disk/backups", "disk/backups/up": "../file",
	} {
		must(t, os.Symlink(target, at(link)))
	}
	for link, target := range map[string]string{"chain": "old", "dangling": "missing", "folder/up": "disk/file"} {
		save(t, at(link), nil)
		wantFile(t, at(link), fs.ModeSymlink, "new")
		wantFile(t, at(target), 0, "new")
		if st, _ := os.Stat(at(target)); st.Mode().Perm() != 0o600 {
			t.Errorf("%s has mode %v, want 0600", target, st.Mode())
		}
	}
}

func TestPipe(t *testing.T) {
	t.Parallel()
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	read := make(chan []byte)
	go func() {
		b, _ := os.ReadFile(pipe)
		read <- b
	}()
	save(t, pipe, nil)
	if st, err := os.Lstat(pipe); err != nil || st.Mode().Type() != fs.ModeNamedPipe {
		t.Fatalf("the pipe is now %v, %v", st, err)
	}
	if got := <-read; string(got) != "new" {
		t.Errorf("the reader got %q, want new", got)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Create(ctx, pipe, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("an interrupted wait for a reader: %v, want context.Canceled", err)
	}
}

// TestRedirection names files that the shell has opened for appending.
func TestRedirection(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "log")
	open, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(t, err)
	defer open.Close()
	descriptor := fmt.Sprint("/dev/fd/", open.Fd())
	save(t, descriptor, nil)
	save(t, descriptor, open)
	open.WriteString("!")
	wantFile(t, name, 0, "newnew!")
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	must(t, os.Symlink("loop", filepath.Join(dir, "loop")))
	for _, name := range []string{dir, dir + "/loop", dir + "/missing/file", dir + "/missing/"} {
		if _, err := Create(t.Context(), name, nil); err == nil {
			t.Errorf("%s was opened", name)
		}
	}
}
