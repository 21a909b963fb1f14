package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func acquire(t *testing.T, dir string) *Lock {
	t.Helper()
	l, err := Acquire(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func wantInUse(t *testing.T, dir string) {
	t.Helper()
	if _, err := Acquire(dir); err == nil || !strings.Contains(err.Error(), "is in use by another process") {
		t.Errorf("got %v, want the directory in use", err)
	}
}

func TestLockLastsUntilItsLastUserCloses(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l, err := Acquire(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(l.Share(), l.Close()); err != nil {
		t.Fatal(err)
	}
	wantInUse(t, dir)
	if err := l.Close(); err != nil || l.Share() == nil {
		t.Errorf("got %v, want a closed lock that cannot be shared", err)
	}
	acquire(t, dir)
	wantFiles(t, dir)
}

func TestLockRespectsAnEarlierRelease(t *testing.T) {
	t.Parallel()
	dir := directoryWith(t, []string{"raft.db"})
	votes, err := os.Open(filepath.Join(dir, "raft.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer votes.Close()
	if err := flock(votes, syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	wantInUse(t, dir)
}

func TestWritesDoNotFollowAChangedPath(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(link, locked, volume string) error{
		"the link changes": func(link, _, volume string) error {
			return errors.Join(os.Remove(link), os.Symlink(volume, link))
		},
		"the directory is moved": func(_, locked, _ string) error { return os.Rename(locked, locked+".old") },
		"the directory is replaced": func(_, locked, volume string) error {
			return errors.Join(os.Rename(locked, locked+".old"), os.Symlink(volume, locked))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			link, locked, volume := filepath.Join(t.TempDir(), "data"), t.TempDir(), t.TempDir()
			if err := os.Symlink(locked, link); err != nil {
				t.Fatal(err)
			}
			l := acquire(t, link)
			if err := errors.Join(l.Check(), change(link, locked, volume)); err != nil {
				t.Fatal(err)
			}
			<-l.Lost()
			if err := l.Err(); !strings.Contains(err.Error(), link+" no longer is the directory") {
				t.Errorf("got %v, want the configured path and the cause", err)
			}
			if runtime.GOOS == "linux" {
				if err := os.WriteFile(filepath.Join(l.Path(), "grove.json"), nil, 0o600); err != nil {
					t.Fatal(err)
				}
				wantFiles(t, volume)
			}
		})
	}
}

func TestMessagesNameTheConfiguredPath(t *testing.T) {
	dir := t.TempDir()
	l := acquire(t, dir)
	_, err := os.Stat(filepath.Join(l.Path(), "raft.db"))
	if err = l.TranslateError(err); !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), dir+"/raft.db") {
		t.Errorf("got %v, want a missing %s/raft.db", err, dir)
	}
	if other := l.Path() + "0"; l.Translate(other) != other {
		t.Errorf("got %s, want %s unchanged", l.Translate(other), other)
	}
}

func TestRelativePathBelowALinkedWorkingDirectory(t *testing.T) {
	dir := directoryWith(t, []string{"releases/1/grove"})
	if err := os.Symlink("releases/1", filepath.Join(dir, "current")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Join(dir, "current"))
	if err := acquire(t, "../data").Check(); err != nil {
		t.Error(err)
	}
}
