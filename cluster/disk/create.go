package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/tokengrove/grove/internal/fileowner"
)

// Create creates a file for reading and writing. It fails if the name is taken.
func Create(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		fileowner.Inherit(filepath.Dir(name), f.Chown)
	}
	return f, err
}

// CreateTemp is Create with a name as os.CreateTemp chooses it.
func CreateTemp(dir, pattern string) (*os.File, error) {
	f, err := os.CreateTemp(dir, pattern)
	if err == nil {
		fileowner.Inherit(dir, f.Chown)
	}
	return f, err
}

// MkdirAll creates a folder and its parents durably.
func MkdirAll(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(filepath.Clean(dir))
	if err := MkdirAll(parent); err != nil {
		return err
	}
	if err := Mkdir(dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := SyncDir(parent); !errors.Is(err, fs.ErrPermission) { // a parent may be writable but unreadable
		return err
	}
	return nil
}

// Mkdir creates a folder without a sync. It fails if the name is taken.
func Mkdir(dir string) error {
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		GiveToOwnerOf(filepath.Dir(filepath.Clean(dir)), dir)
	}
	return err
}

// Adopt makes a file that was created by other means like one of Create. The next start reports a failure.
func Adopt(name string) {
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return
	}
	defer f.Close()
	_ = f.Chmod(0o600)
	fileowner.Inherit(filepath.Dir(name), f.Chown)
}

// GiveToOwnerOf gives a file to the owner of a folder if this process runs as root.
func GiveToOwnerOf(dir, name string) {
	fileowner.Inherit(dir, func(uid, gid int) error { return os.Lchown(name, uid, gid) })
}

// keepOwner gives next the owner of the file that it replaces, if next would otherwise belong to root.
func keepOwner(replaced string, next *os.File) {
	if info, err := next.Stat(); err == nil {
		if uid, _ := Owner(info); uid == 0 {
			fileowner.Inherit(replaced, next.Chown)
		}
	}
}

// Owner returns the user and the group of a file.
func Owner(info fs.FileInfo) (uid, gid int) { return fileowner.Of(info) }
