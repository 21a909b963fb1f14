package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/internal/fileowner"
)

// isWrittenInPlace reports whether the node opens the existing file for writing.
func isWrittenInPlace(name string) bool {
	if name == "raft.db" || name == "acknowledged" {
		return true
	}
	return path.Dir(name) == "wal" && ownFile.MatchString(name)
}

// CheckAccess returns an error that names every file and folder of the node that this process
// cannot use. An inaccessible file is not damaged, so the node must neither repair it nor go on
// without it.
func CheckAccess(dir string) error {
	errs := []error{checkFolder(dir, unix.R_OK|unix.W_OK|unix.X_OK)}
	unlisted := walk(dir, ".", func(name string) {
		file := filepath.Join(dir, name)
		switch foreign := fileowner.CheckLink(file); {
		case foreign != nil:
			errs = append(errs, foreign)
		case name == "raft": // an operator creates it
			errs = append(errs, checkFolder(file, unix.R_OK|unix.X_OK))
		case ownFolder.MatchString(name):
			errs = append(errs, checkFolder(file, unix.R_OK|unix.W_OK|unix.X_OK))
		case isWrittenInPlace(name):
			errs = append(errs, checkFile(file, os.O_RDWR))
		case ownFile.MatchString(name): // it is replaced, but never written
			errs = append(errs, checkFile(file, os.O_RDONLY))
		}
	})
	err := errors.Join(errs...)
	if err == nil {
		err = unlisted
	}
	if err != nil {
		return fmt.Errorf("user %d cannot use files of the data directory: %w. No data was changed. "+
			"Correct their owner, their mode or their volume, and start the node again", os.Geteuid(), JoinInLine(err))
	}
	return nil
}

func ownedByRoot(info fs.FileInfo) bool {
	uid, _ := disk.Owner(info)
	return uid == 0
}

// JoinInLine is errors.Join with semicolons instead of newlines, so that the message stays on one
// line of a log.
func JoinInLine(errs ...error) error {
	if err := errors.Join(errs...); err != nil {
		return oneLine{err}
	}
	return nil
}

type oneLine struct{ error }

func (e oneLine) Error() string { return strings.ReplaceAll(e.error.Error(), "\n", "; ") }
func (e oneLine) Unwrap() error { return e.error }

func checkFolder(name string, mode uint32) error {
	info, err := os.Stat(name)
	if err != nil {
		return err // also for a link whose target is missing
	}
	if info.IsDir() {
		err = unix.Faccessat(unix.AT_FDCWD, name, mode, unix.AT_EACCESS)
	} else {
		err = unix.ENOTDIR
	}
	if err != nil {
		return &fs.PathError{Op: "access", Path: name, Err: err}
	}
	return nil
}

func checkFile(name string, flag int) error {
	f, err := os.OpenFile(name, flag|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return fmt.Errorf("%s is not a regular file", name)
	}
	if _, err := f.Read(make([]byte, 1)); err != io.EOF {
		return err
	}
	return nil
}

// Restrict makes a data directory and its own files accessible to their owner only. If the process runs as
// root, it also gives root's files to the owner of the directory. It changes nothing that a link leads
// to outside of the directory. It returns the names that others can still access; "." is the directory.
func Restrict(dir string) (exposed []string, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	top, err := root.Stat(".")
	if err != nil {
		return nil, err
	}
	uid, gid := disk.Owner(top)
	restrict := func(name string) {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			return // CheckAccess reports the error
		}
		if ownedByRoot(info) && uid != 0 && fileowner.MayGiveAway() {
			// If this fails, the next start as the directory's owner reports the file.
			_ = root.Chown(name, uid, gid)
		}
		if info.Mode().Perm()&0o077 != 0 && root.Chmod(name, info.Mode()&^0o077) != nil {
			exposed = append(exposed, name)
		}
	}
	// The directory keeps its mode if it belongs to root and grove.json does not. The node's user may
	// then reach its files only through the directory's group.
	if id, err := root.Stat(identityFile); err != nil || ownedByRoot(id) || !ownedByRoot(top) {
		restrict(".")
	} else if top.Mode().Perm()&0o077 != 0 {
		exposed = append(exposed, ".")
	}
	_ = walk(dir, ".", restrict) // CheckAccess reports the error
	return exposed, nil
}

// RemoveLeftovers deletes the temporary files and the unfinished snapshots of an earlier process.
// It ignores errors, because a file that stays only takes up room.
func RemoveLeftovers(dir string) {
	_ = walk(dir, ".", func(name string) {
		if temporaryFile.MatchString(name) {
			_ = remove(dir, name)
		} else if path.Dir(name) == "snapshots" && strings.HasSuffix(name, ".tmp") {
			_ = RemoveFolder(dir, name)
		}
	})
}
