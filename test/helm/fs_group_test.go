package helm

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// The permissions that a kubelet adds to each file of a volume (pkg/volume/volume_linux.go).
const (
	writableMask fs.FileMode = 0o660
	readOnlyMask fs.FileMode = 0o440
	folderMask               = fs.ModeSetgid | 0o110
)

// applyFSGroup gives a group access to everything in a volume, as a kubelet does at every mount. With
// onRootMismatch, it skips a volume whose top folder has the group and the permissions.
func applyFSGroup(volume string, group int, mask fs.FileMode, onRootMismatch bool) error {
	top, err := os.Stat(volume)
	if err != nil {
		return err
	}
	want := mask | folderMask
	if onRootMismatch && int(top.Sys().(*syscall.Stat_t).Gid) == group && top.Mode()&want == want {
		return nil
	}
	return filepath.Walk(volume, func(name string, info fs.FileInfo, err error) error {
		if err != nil || info.Mode().Type() == fs.ModeSymlink {
			return err
		}
		mode := info.Mode() | mask
		if info.IsDir() {
			mode |= folderMask
		}
		return errors.Join(os.Lchown(name, -1, group), os.Chmod(name, mode))
	})
}

func TestFSGroupOpensFilesAtEveryMount(t *testing.T) {
	for onRootMismatch, want := range map[bool]fs.FileMode{false: 0o660, true: 0o600} {
		volume := t.TempDir()
		keys := filepath.Join(volume, "credentials.json")
		mount := func() error { return applyFSGroup(volume, os.Getgid(), writableMask, onRootMismatch) }
		if err := errors.Join(mount(), os.WriteFile(keys, nil, 0o600), mount()); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(keys); err != nil || info.Mode() != want {
			t.Errorf("with OnRootMismatch %t: got %v, %v, want the mode %v", onRootMismatch, info, err, want)
		}
	}
}
