// Package disk creates private files, and writes them durably.
//
// Contract: data survives a power failure once the function that wrote it has returned. Files and
// folders are accessible to their owner only. If the process runs as root, they belong to the owner
// of the folder that contains them.
package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// TempPattern is appended to the name of a file to form the pattern of its temporary files. A crash
// can leave such files, and they may contain keys.
const TempPattern = ".*.tmp"

// WriteFile atomically replaces the content of a file. The file is readable by its owner only. The
// new content is durable when WriteFile returns.
func WriteFile(name string, b []byte) error {
	dir := filepath.Dir(name)
	tmp, err := CreateTemp(dir, filepath.Base(name)+TempPattern)
	if err != nil {
		return fmt.Errorf("data directory is not writable: %w", err)
	}
	defer os.Remove(tmp.Name())
	keepOwner(name, tmp)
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

// IsFault reports whether an error comes from the system and says nothing about the content of a file, like a
// denied permission or a failing device. A missing file is no fault.
func IsFault(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && errno != syscall.ENOENT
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
