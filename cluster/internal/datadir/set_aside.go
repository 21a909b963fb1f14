package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/tokengrove/grove/cluster/disk"
)

// A node does not delete data that it cannot use. It first saves the files in a batch, which is a numbered
// folder with the layout of a data directory. The batches are inside the data directory, because that may
// be a mount point.
//
//	set-aside/batch-1/  a batch, which DeleteBatch deletes
//	set-aside/kept-2/   a batch whose data the cluster has not replaced; only an operator deletes it
//	set-aside/pending   exists from MarkSuperseded until the end of FinishSuperseded
const (
	setAsideFolder = "set-aside"
	batchPrefix    = "batch-"
	keptPrefix     = "kept-"
	pendingFile    = setAsideFolder + "/pending"

	identityFile    = "grove.json"
	credentialsFile = "credentials.json"
)

// Save stores files durably in a new batch, and changes none of them. The caller may then delete the
// files in doomed, and alter those in changing. Missing files are skipped. Each batch also has a copy of
// grove.json, which names the cluster of its data.
func Save(dir string, doomed, changing []string) error {
	batch, err := nextBatch(dir)
	if err != nil {
		return fmt.Errorf("setting files aside: %w", err)
	}
	var saved []string
	for _, name := range slices.Concat([]string{identityFile}, doomed, changing) {
		from, to := filepath.Join(dir, name), filepath.Join(dir, batch, name)
		if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		err := disk.MkdirAll(filepath.Dir(to))
		// A doomed file gets a hard link, which needs no room. Linking fails if the folder of the file
		// is on another file system, and the file is then copied.
		if err == nil && (!slices.Contains(doomed, name) || os.Link(from, to) != nil) {
			err = copyFile(from, to)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("setting %s aside: %w", from, err), RemoveFolder(dir, batch))
		}
		saved = append(saved, path.Join(batch, name))
	}
	return syncFolders(dir, saved)
}

// SetAside moves files into a new batch. After a crash, each of them is in its place, in the batch, or in both.
func SetAside(dir string, names ...string) error { return setAside(dir, names, nil) }

func setAside(dir string, names, copied []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := Save(dir, names, copied); err != nil {
		return err
	}
	for _, name := range names {
		if err := remove(dir, name); err != nil {
			return err
		}
	}
	return syncFolders(dir, names)
}

// Complete puts back the files that a folder lacks, each from the latest of the batches that has it.
func Complete(dir, folder string, batches []string) error {
	for _, batch := range slices.Backward(batches) {
		names, err := Files(filepath.Join(dir, batch), folder)
		if err != nil {
			return err
		}
		for _, name := range names {
			_, err = os.Lstat(filepath.Join(dir, name))
			if errors.Is(err, fs.ErrNotExist) {
				err = PutBack(dir, batch, name)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// PutBack durably gives a file of a batch its former name, which must be vacant. The batch keeps it too.
func PutBack(dir, batch, name string) error {
	if from, to := filepath.Join(dir, batch, name), filepath.Join(dir, name); os.Link(from, to) != nil {
		if err := copyFile(from, to); err != nil {
			return err
		}
	}
	return syncFolders(dir, []string{name})
}

func copyFile(from, to string) error {
	// A symbolic link is not followed, because the copy may get another owner than the link's target.
	in, err := os.OpenFile(from, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := disk.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	err = errors.Join(err, out.Sync(), out.Close())
	if err != nil {
		return errors.Join(err, os.Remove(to))
	}
	return nil
}

// nextBatch returns the name of a batch with a higher number than all others.
func nextBatch(dir string) (string, error) {
	entries, err := os.ReadDir(filepath.Join(dir, setAsideFolder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	last := 0
	for _, e := range entries {
		for _, prefix := range []string{batchPrefix, keptPrefix} {
			if digits, ok := strings.CutPrefix(e.Name(), prefix); ok {
				n, _ := strconv.Atoi(digits)
				last = max(last, n)
			}
		}
	}
	return path.Join(setAsideFolder, batchPrefix+strconv.Itoa(last+1)), nil
}

// Batches returns the batches that wait for their deletion, the oldest first.
func Batches(dir string) (batches []string, err error) {
	err = walk(dir, setAsideFolder, func(name string) {
		if path.Dir(name) == setAsideFolder && ownFolder.MatchString(name) {
			batches = append(batches, name)
		}
	})
	slices.SortStableFunc(batches, func(a, b string) int { return len(a) - len(b) }) // 9 precedes 10
	return batches, err
}

// Kept returns the names of the batches that only an operator deletes.
func Kept(dir string) (names []string) {
	entries, _ := os.ReadDir(filepath.Join(dir, setAsideFolder)) // CheckAccess reports the error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), keptPrefix) {
			names = append(names, path.Join(setAsideFolder, e.Name()))
		}
	}
	return names
}

// DeleteBatch deletes a batch whose data the node has received again.
func DeleteBatch(dir, batch string) error {
	return errors.Join(RemoveFolder(dir, batch), remove(dir, setAsideFolder))
}

// Keep renames a batch so that only an operator deletes it, and returns its new path.
func Keep(dir, batch string) (string, error) {
	kept := filepath.Join(dir, setAsideFolder, keptPrefix+strings.TrimPrefix(path.Base(batch), batchPrefix))
	if err := os.Rename(filepath.Join(dir, batch), kept); err != nil {
		return "", err
	}
	return kept, disk.SyncDir(filepath.Dir(kept))
}

// KeepAll moves all files of the node into a kept batch, and returns its path. The node then starts as on an
// empty directory. No file leaves its place before the batch is complete.
func KeepAll(dir string) (kept string, err error) {
	names, err := Files(dir, ".")
	if err != nil {
		return "", err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, setAsideFolder+"/") })
	if len(names) == 0 {
		return "", errors.New("the directory has no files of a node: check the path")
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == identityFile }) // Save copies it
	if err := Save(dir, names, nil); err != nil {
		return "", err
	}
	batches, err := Batches(dir)
	if err != nil {
		return "", err
	}
	for _, batch := range batches { // the new one is the last
		if kept, err = Keep(dir, batch); err != nil {
			return "", err
		}
	}
	for _, name := range append(names, pendingFile, identityFile) {
		if err := remove(dir, name); err != nil {
			return "", err
		}
	}
	return kept, errors.Join(removeDataFolders(dir), syncFolders(dir, []string{pendingFile}))
}

// removeDataFolders removes the folders of a directory whose files were set aside.
func removeDataFolders(dir string) error {
	for _, folder := range []string{"wal", "snapshots", "standby"} {
		if err := RemoveFolder(dir, folder); err != nil {
			return err
		}
	}
	return nil
}

// MarkSuperseded durably records that all data of the directory must be set aside. Raft may be running.
func MarkSuperseded(dir string) error {
	if err := disk.MkdirAll(filepath.Join(dir, setAsideFolder)); err != nil {
		return err
	}
	return disk.WriteFile(filepath.Join(dir, pendingFile), nil)
}

// FinishSuperseded sets all data aside if MarkSuperseded has marked the directory, and reports
// whether the mark was there. Only grove.json and credentials.json stay, and the batch has copies
// of them. The log must be closed. After a crash, the next call continues.
func FinishSuperseded(dir string) (marked bool, err error) {
	if _, err := os.Stat(filepath.Join(dir, pendingFile)); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	names, err := Files(dir, ".")
	if err != nil {
		return true, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return name == identityFile || name == credentialsFile || strings.HasPrefix(name, setAsideFolder+"/")
	})
	if err := setAside(dir, names, []string{credentialsFile}); err != nil {
		return true, err
	}
	if err := removeDataFolders(dir); err != nil {
		return true, err
	}
	return true, errors.Join(remove(dir, pendingFile), syncFolders(dir, []string{pendingFile}))
}
