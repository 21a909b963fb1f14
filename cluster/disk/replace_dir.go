package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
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
func ReplaceDir(dir string, fill func(next string) error) error {
	if err := CheckReplaceable(dir); err != nil {
		return err
	}
	next := dir + incompleteSuffix
	if err := os.Mkdir(next, 0o700); err != nil {
		return err
	}
	err := fill(next)
	if err == nil {
		err = SyncDir(next)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(next))
	}
	if err := os.Rename(next, dir+completeSuffix); err != nil {
		return err
	}
	return finishReplacement(dir)
}

// FinishReplacements completes or undoes the interrupted calls of ReplaceDir for the folders in parent.
// It must precede every other use of those folders.
func FinishReplacements(parent string) error {
	entries, err := os.ReadDir(parent)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		path := filepath.Join(parent, e.Name())
		if dir, complete := strings.CutSuffix(path, completeSuffix); complete {
			err = errors.Join(err, finishReplacement(dir))
		} else if strings.HasSuffix(path, incompleteSuffix) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	return err
}

func finishReplacement(dir string) error {
	parent := filepath.Dir(dir)
	if err := SyncDir(parent); err != nil { // the new folder must be durable before the old one is deleted
		return err
	}
	// The old folder is renamed first, because a mount point could be emptied but not removed.
	discarded := dir + incompleteSuffix
	if err := os.Rename(dir, discarded); err != nil && !errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s is unchanged; if it is a mount point, move its files to a plain folder of that name: %w",
			dir, err)
		return errors.Join(err, os.Rename(dir+completeSuffix, discarded), os.RemoveAll(discarded))
	}
	if err := os.Rename(dir+completeSuffix, dir); err != nil {
		return err
	}
	if err := SyncDir(parent); err != nil {
		return err
	}
	return os.RemoveAll(discarded)
}
