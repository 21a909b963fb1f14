package plugin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

const (
	socketDirPrefix = "grove-plugin-"
	// maxSocketBase leaves room for two folders and a socket's name in the 104 bytes of its address.
	maxSocketBase = 40
)

// socketDir is the private folder of one process. It is locked while it is in use, so an unlocked one was
// left by a killed server. The lock also keeps systemd-tmpfiles away.
type socketDir struct{ lock *os.File }

// newSocketDir creates a folder in the first usable place. A container may have no writable /tmp.
func newSocketDir() (d *socketDir, err error) {
	for _, base := range []string{os.TempDir(), "/tmp", "/dev/shm"} {
		if len(base) > maxSocketBase || !filepath.IsAbs(base) {
			continue
		}
		removeAbandonedSocketDirs(base)
		for range 3 { // another server may remove the folder before it is locked
			if d, err = createSocketDir(base); err == nil {
				return d, nil
			}
		}
	}
	return nil, fmt.Errorf("no folder for its sockets (%w): set TMPDIR to a writable folder with a short path", withoutPath(err))
}

func createSocketDir(base string) (*socketDir, error) {
	path, err := os.MkdirTemp(base, socketDirPrefix)
	if err != nil {
		return nil, err
	}
	return lockSocketDir(path)
}

func lockSocketDir(path string) (*socketDir, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
		var info os.FileInfo
		if info, err = os.Lstat(path); err == nil && ownerOf(info) != os.Geteuid() {
			err = errors.New("the folder belongs to another user")
		}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return &socketDir{f}, nil
}

func removeAbandonedSocketDirs(base string) {
	paths, _ := filepath.Glob(filepath.Join(base, socketDirPrefix+"[0-9]*"))
	for _, path := range paths {
		if d, err := lockSocketDir(path); err == nil {
			d.remove()
		}
	}
}

func (d *socketDir) path() string { return d.lock.Name() }

func (d *socketDir) remove() {
	os.RemoveAll(d.path()) // after a failure, the next start tries again
	d.lock.Close()
}
