package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
)

// The name suffixes of a folder that is to replace another, while it is written and once it is complete.
const (
	incompleteSuffix = ".rewriting"
	completeSuffix   = ".rewritten"
)

var (
	// Replacing a link would leave the old files at its target.
	errLink       = errors.New("is a symbolic link: move its target to its place")
	errMountPoint = errors.New("is a mount point: move its files to a plain folder of that name")
)

// Own reports whether the caller has made a file or a folder. The name is relative to the parent of the
// folder that is replaced, with slashes. All other files stay.
type Own func(name string) bool

// CheckReplaceable returns an error if ReplaceDir cannot replace dir. The error wraps one that does not
// name the path.
func CheckReplaceable(dir string) error {
	if _, err := os.Readlink(dir); err == nil {
		return fmt.Errorf("%s %w", dir, errLink)
	}
	// Linux refuses a rename between two mounts before it looks for the file, even for a bind mount.
	const absent = "no such file"
	err := os.Rename(filepath.Join(dir, absent), filepath.Join(filepath.Dir(dir), absent))
	if errors.Is(err, syscall.EXDEV) {
		return fmt.Errorf("%s %w", dir, errMountPoint)
	}
	return nil
}

// ReplaceDir replaces a folder with the files that fill writes and syncs in an empty one. After a crash,
// FinishReplacements leaves either the old folder or the new one.
func ReplaceDir(dir string, own Own, fill func(next string) error) error {
	if err := CheckReplaceable(dir); err != nil {
		return err
	}
	next := dir + incompleteSuffix
	if err := Mkdir(next); err != nil {
		return err
	}
	err := fill(next)
	if err == nil {
		err = SyncDir(next)
	}
	if err != nil {
		return errors.Join(err, discard(dir, own))
	}
	if err := os.Rename(next, dir+completeSuffix); err != nil {
		return err
	}
	return finishReplacement(dir, own)
}

// FinishReplacements completes or undoes the interrupted calls of ReplaceDir for the folders in parent.
// It must precede every other use of those folders.
func FinishReplacements(parent string, own Own) error {
	entries, err := os.ReadDir(parent)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), incompleteSuffix); ok && own(name) {
			err = errors.Join(err, discard(filepath.Join(parent, name), own))
		}
	}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), completeSuffix); ok && own(name) {
			err = errors.Join(err, finishReplacement(filepath.Join(parent, name), own))
		}
	}
	return err
}

func finishReplacement(dir string, own Own) error {
	parent := filepath.Dir(dir)
	if err := SyncDir(parent); err != nil { // the new folder must be durable before the old one is deleted
		return err
	}
	// The old folder is renamed first, because a mount point could be emptied but not removed.
	discarded := dir + incompleteSuffix
	if err := os.Rename(dir, discarded); err != nil && !errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s is unchanged; if it is a mount point, move its files to a plain folder of that name: %w",
			dir, err)
		return errors.Join(err, os.Rename(dir+completeSuffix, discarded), discard(dir, own))
	}
	if err := os.Rename(dir+completeSuffix, dir); err != nil {
		return err
	}
	if err := SyncDir(parent); err != nil {
		return err
	}
	return discard(dir, own)
}

// discard deletes the incomplete or former version of dir, and moves its foreign files into dir.
func discard(dir string, own Own) error { return discardBelow(dir, ".", own) }

func discardBelow(dir, folder string, own Own) error {
	entries, err := os.ReadDir(filepath.Join(dir+incompleteSuffix, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name())
		switch from := filepath.Join(dir+incompleteSuffix, name); {
		case !own(path.Join(filepath.Base(dir), name)):
			err = errors.Join(err, moveToVacant(from, filepath.Join(dir, name)))
		case e.IsDir():
			err = errors.Join(err, discardBelow(dir, name, own))
		default:
			err = errors.Join(err, os.Remove(from))
		}
	}
	if err != nil {
		return err
	}
	return os.Remove(filepath.Join(dir+incompleteSuffix, folder))
}

func moveToVacant(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return fmt.Errorf("%s is no file of Grove, and %s exists too: move one of them elsewhere", from, to)
	}
	if err := MkdirAll(filepath.Dir(to)); err != nil {
		return err
	}
	return os.Rename(from, to)
}
