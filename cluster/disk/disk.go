// Package disk writes files durably and restricts access to them.
//
// Contract: data survives a power failure once the function that wrote it has returned. Files and
// folders are accessible to their owner only.
package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// TempPattern is appended to the name of a file to form the pattern of its temporary files. A crash
// can leave such files, and they may contain keys.
const TempPattern = ".*.tmp"

// WriteFile atomically replaces the content of a file. The file is readable by its owner only. The
// new content is durable when WriteFile returns.
func WriteFile(name string, b []byte) error {
	dir := filepath.Dir(name)
	tmp, err := os.CreateTemp(dir, filepath.Base(name)+TempPattern) // mode 0600
	if err != nil {
		return fmt.Errorf("data directory is not writable: %w", err)
	}
	defer os.Remove(tmp.Name())
	_, err = tmp.Write(b)
	err = errors.Join(err, tmp.Sync(), tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), name)
	}
	if err == nil {
		err = SyncDir(dir)
	}
	if err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	return nil
}

// Restrict removes the permissions of group and others from a folder and all files and folders in
// it. It does not follow symbolic links in the folder, and skips folders that this user may not
// read.
func Restrict(dir string) error {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrPermission) && path != dir:
			return fs.SkipDir
		case err == nil && (d.IsDir() || d.Type().IsRegular()):
			err = makePrivate(path, d)
		}
		if errors.Is(err, fs.ErrNotExist) { // removed during the walk
			return nil
		}
		return err
	})
}

// RestrictContent does the same as Restrict, but leaves the folder itself unchanged. It fails only
// for the entries that own names: the others may belong to another user, or be mounted read-only.
func RestrictContent(dir string, own []string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Type()&fs.ModeSymlink != 0 {
			continue
		}
		err := Restrict(filepath.Join(dir, e.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && slices.Contains(own, e.Name()) {
			return err
		}
	}
	return nil
}

func makePrivate(path string, d fs.DirEntry) error {
	st, err := d.Info()
	if err != nil || st.Mode().Perm()&0o077 == 0 {
		return err
	}
	return os.Chmod(path, st.Mode()&^0o077)
}

// SyncDir makes the directory entries of dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// SyncTogether runs syncs whose order does not matter at the same time, so that the caller waits for the
// disk only once.
func SyncTogether(syncs ...func() error) error {
	errs := make([]error, len(syncs))
	var running sync.WaitGroup
	for i, f := range syncs {
		running.Go(func() { errs[i] = f() })
	}
	running.Wait()
	return errors.Join(errs...)
}

// RemoveLeftovers deletes the files and folders in dir that match one of the patterns. It is used
// to clean up after a crash.
func RemoveLeftovers(dir string, patterns ...string) {
	for _, p := range patterns {
		left, _ := fs.Glob(os.DirFS(dir), p) // fails for a malformed pattern only
		for _, name := range left {
			os.RemoveAll(filepath.Join(dir, name))
		}
	}
}
