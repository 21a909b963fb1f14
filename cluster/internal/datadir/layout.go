// Package datadir knows which files of a data directory are the node's own, and looks after them.
//
// Contract: a node uses a directory only through its Lock. The node's own files are those that
// match the patterns of the layout in this file. Any other file belongs to somebody else, wherever
// it lies, and no function of this package reads, changes or deletes it. Names are relative to the
// data directory, with slashes.
//
// # Decisions
//
// A Lock locks the directory itself, and no file in it. On Linux, all paths begin with
// /proc/self/fd/N, so that even raft-wal and bbolt stay in the locked directory if the configured
// path comes to lead elsewhere. In its messages, the server replaces that prefix with the
// configured path.
//
// test/arch/destructive_places_test.go lists every place in Grove that can destroy data, with the
// reason why it is safe.
package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// The parts of the layout, as regular expressions.
const (
	number = `(0|[1-9]\d*)`
	// rewrite ends the name of a folder while disk.ReplaceDir replaces it.
	rewrite = `(\.rewriting|\.rewritten)?`

	topFile = `(acknowledged|credentials\.json|grove\.json|raft\.db|log-conflict|state-conflict|` +
		`initialize\.json|generate-root\.key|pending-restore)`
	logFolder      = `wal` + rewrite
	snapshotFolder = `snapshots/` + number + `-` + number + `-[1-9]\d{4,}(\.tmp)?` + rewrite // term, index, milliseconds
	standbyFolder  = `standby/\d+-[0-9a-f]{16}`
	archiveFolder  = standbyFolder + `/archive` + rewrite
	archivePart    = archiveFolder + `/(base|claim|key|log|log/\d{9})`
	batchFolder    = setAsideFolder + `/` + batchPrefix + number
	inBatch        = `(` + batchFolder + `/)?`
)

var (
	ownFolder = anyOf(setAsideFolder, batchFolder, inBatch+group(`raft`, logFolder, `snapshots`, snapshotFolder,
		`standby`, standbyFolder, archiveFolder, archivePart))

	ownFile = anyOf(pendingFile, inBatch+group(
		topFile,
		`raft/peers\.json`,
		logFolder+`/(\d{20}-[0-9a-f]{16}\.wal|wal-meta\.db)`,
		`snapshots/(uncommitted|copied)`,
		snapshotFolder+`/(state\.bin|meta\.json|meta\.checksum)`,
		archiveFolder+`/(base/\d{12}-\d+-\d+-[A-Z0-9]+|claim/\d{19}|log/\d{9}/\d{12})`,
		archiveFolder+`/key/[0-9a-f]{16}-[a-z0-9-]+`,
	))

	// temporaryFile matches the own files that are of no use after the process has ended.
	temporaryFile = anyOf(
		group(topFile, `snapshots/uncommitted`, pendingFile)+`\.\d+\.tmp`,
		`(upload|archive)-\d{5,}\.tmp`,
		logFolder+`/wal-meta\.db\.tmp`,
		archivePart+`/\.\d+\.tmp`,
	)

	// reserveFile holds no data, but keeps room for the log across a restart.
	reserveFile = anyOf(logFolder + `/segment\.spare`)
)

func group(patterns ...string) string { return `(` + strings.Join(patterns, `|`) + `)` }

func anyOf(patterns ...string) *lazyregexp.Regexp {
	return lazyregexp.New(`^` + group(patterns...) + `$`)
}

// Owns reports whether a name is that of a file or a folder of the node.
func Owns(name string) bool {
	return ownFile.MatchString(name) || ownFolder.MatchString(name) || temporaryFile.MatchString(name) ||
		reserveFile.MatchString(name)
}

// OwnsBelow returns a function like Owns for names that are relative to folder.
func OwnsBelow(folder string) disk.Own {
	return func(name string) bool { return Owns(path.Join(folder, name)) }
}

// OwnsInCopy is Owns for a name that begins with the folder of a standby's copy of the archive.
func OwnsInCopy(name string) bool {
	_, within, _ := strings.Cut(name, "/")
	return Owns(path.Join("standby/0-0000000000000000/archive", within))
}

// walk calls visit for the own files and folders in a folder, and for each folder before its content. It
// follows links, and returns the errors of all folders that it cannot list.
func walk(dir, folder string, visit func(name string)) error {
	entries, err := os.ReadDir(filepath.Join(dir, folder))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name := path.Join(folder, e.Name())
		if !Owns(name) {
			continue
		}
		visit(name)
		if ownFolder.MatchString(name) {
			err = errors.Join(err, walk(dir, name, visit))
		}
	}
	return err
}

// Files returns the own files in a folder and below it, except for temporary files and reserveFile.
func Files(dir, folder string) (names []string, err error) {
	err = walk(dir, folder, func(name string) {
		if ownFile.MatchString(name) {
			names = append(names, name)
		}
	})
	return names, err
}

// RemoveFolder deletes the own files in an own folder, and the folders that are empty afterwards.
func RemoveFolder(dir, folder string) error {
	if !ownFolder.MatchString(folder) {
		return nil
	}
	names := []string{folder}
	err := walk(dir, folder, func(name string) { names = append(names, name) })
	for _, name := range slices.Backward(names) {
		err = errors.Join(err, remove(dir, name))
	}
	return err
}

// remove deletes an own file, or an own folder if it is empty and neither a link nor a mount point.
func remove(dir, name string) error {
	file := filepath.Join(dir, name)
	if ownFolder.MatchString(name) {
		_ = syscall.Rmdir(file) // an empty folder that stays does no harm
		return nil
	}
	if err := syscall.Unlink(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return &fs.PathError{Op: "remove", Path: file, Err: err}
	}
	return nil
}

// syncFolders makes the entries of the folders that contain names durable, up to dir.
func syncFolders(dir string, names []string) (err error) {
	synced := map[string]bool{}
	for _, name := range names {
		for folder := path.Dir(name); !synced[folder]; folder = path.Dir(folder) {
			synced[folder] = true
			err = errors.Join(err, disk.SyncDir(filepath.Join(dir, folder)))
		}
	}
	return err
}
