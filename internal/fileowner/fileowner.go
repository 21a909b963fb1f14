// Package fileowner makes a run as root harmless for the files of a service user.
//
// Contract: in a process of root, a new file or folder belongs to the owner of the folder that contains it,
// and a name that is a symbolic link of another user is refused. For other users, the functions do what
// those of package os do.
package fileowner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// MayGiveAway reports whether this process runs as root, and can still open a file that it has given to another
// user. Root in a container may lack that capability.
func MayGiveAway() bool { return os.Geteuid() == 0 && overridesPermissions() }

// Inherit calls chown with the owner of dir if MayGiveAway holds, so that the service user can open
// the file later. A failure does not matter to this process, and the next start as that user names the file.
func Inherit(dir string, chown func(uid, gid int) error) {
	if !MayGiveAway() {
		return
	}
	if info, err := os.Stat(dir); err == nil {
		if uid, gid := Of(info); uid != 0 {
			_ = chown(uid, gid)
		}
	}
}

// CheckLink returns an error if root would follow a link of another user, who could make it read or
// overwrite any file. Other links are allowed, such as /dev/stdout or one to a folder on another volume.
func CheckLink(name string) error {
	_, err := mayFollow(name)
	return err
}

// mayFollow reports whether name may be opened as a link. The error is that of CheckLink.
func mayFollow(name string) (bool, error) {
	if os.Geteuid() != 0 {
		return true, nil
	}
	info, err := os.Lstat(name)
	if err != nil || info.Mode().Type() != fs.ModeSymlink {
		return false, nil // another user may still put a link there
	}
	if uid, _ := Of(info); uid != 0 {
		return false, fmt.Errorf("%s is a symbolic link of another user, which root does not follow: "+
			"run as that user, or check the target and give the link to root with `chown -h`", name)
	}
	return true, nil
}

// OpenFile is os.OpenFile with os.O_CREATE.
func OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	if f, err := os.OpenFile(name, flag|os.O_CREATE|os.O_EXCL, perm); err == nil {
		Inherit(filepath.Dir(name), f.Chown)
		return f, nil
	}
	follow, err := mayFollow(name)
	if err != nil {
		return nil, err
	}
	if !follow {
		flag |= noFollow
	}
	return os.OpenFile(name, flag|os.O_CREATE, perm)
}

// WriteFile is os.WriteFile with OpenFile.
func WriteFile(name string, b []byte, perm fs.FileMode) error {
	f, err := OpenFile(name, os.O_WRONLY|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Close())
}

// MkdirAll creates a folder and its parents.
func MkdirAll(dir string, perm fs.FileMode) error {
	parent := filepath.Dir(filepath.Clean(dir))
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := MkdirAll(parent, perm); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, perm); err != nil {
		return err
	}
	Inherit(parent, func(uid, gid int) error { return os.Lchown(dir, uid, gid) })
	return nil
}
