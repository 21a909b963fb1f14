package pluginimage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/internal/detach"
)

const (
	// defaultStallTimeout ends a download that gets no data, so that the next attempt opens new connections.
	defaultStallTimeout = 30 * time.Second
	// downloadTimeout ends a download that trickles. It allows 150 kB a second for the largest default binary.
	downloadTimeout = time.Hour

	partialPrefix = ".partial-download-"
)

// Directory is the plugin directory as a target of downloads. It is safe for concurrent use.
type Directory struct {
	runner       *plugin.Runner
	config       plugin.Config
	stallTimeout time.Duration
	calls        detach.Detacher // neither a file system nor a credential helper can be interrupted
}

// NewDirectory returns the directory of a runner and its configuration. It touches no file.
func NewDirectory(r *plugin.Runner, c plugin.Config) *Directory {
	return &Directory{runner: r, config: c, stallTimeout: defaultStallTimeout}
}

// Has reports whether the runner accepts the file of d.
func (dir *Directory) Has(ctx context.Context, d Download) bool {
	return dir.runner.CheckAll(ctx, []plugin.Binary{d.binary()})[0] == nil
}

func (d Download) binary() plugin.Binary { return plugin.Binary{Command: d.File, SHA256: d.SHA256} }

// Install downloads d, and replaces a file of its name. It creates a missing directory. previous is the error of
// the last attempt, or nil.
func (dir *Directory) Install(ctx context.Context, d Download, previous error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(dir.stallTimeout, func() {
		cancel(fmt.Errorf("timed out: the registry, its credential helper or the disk has not answered for %v", dir.stallTimeout))
	})
	defer stall.Stop()
	err := dir.calls.At("the download").Do(ctx, downloadTimeout, func(ctx context.Context) error {
		return dir.install(ctx, d, previous, func() { stall.Reset(dir.stallTimeout) })
	})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("cannot install %s: %w", d.Reference, err)
	}
	return nil
}

func (dir *Directory) install(ctx context.Context, d Download, previous error, progress func()) error {
	if err := dir.prepare(); err != nil {
		return err
	}
	file, err := dir.createPartial()
	if err != nil {
		return unwritable(err)
	}
	defer file.Close()
	defer os.Remove(file.Name())
	if err := d.fetch(ctx, file, previous, progress); err != nil {
		return err
	}
	if err := dir.setAccess(file); err != nil {
		return unwritable(err)
	}
	if err := file.Sync(); err != nil {
		return unwritable(err)
	}
	if ctx.Err() != nil { // another block may own the name by now
		return ctx.Err()
	}
	if err := os.Rename(file.Name(), filepath.Join(dir.config.Directory, d.File)); err != nil {
		return unwritable(err)
	}
	if err := disk.SyncDir(dir.config.Directory); err != nil {
		return unwritable(err)
	}
	return dir.runner.Check(d.binary()) // some file systems ignore modes and owners
}

// prepare creates the directory, and checks that a plugin could run from a file that this process writes.
func (dir *Directory) prepare() error {
	if owner, self := dir.config.FileUID, os.Geteuid(); owner != nil && *owner != self && self != 0 {
		return fmt.Errorf("plugin_file_uid is %d, and this process runs as user %d: run `grove plugin init` as root", *owner, self)
	}
	if err := dir.createIfMissing(); err != nil {
		return unwritable(err)
	}
	return dir.runner.CheckDirectory()
}

func (dir *Directory) createIfMissing() error {
	path := dir.config.Directory
	if _, err := os.Lstat(path); path == "" || !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := os.MkdirAll(path, dir.mode()); err != nil {
		return err
	}
	created, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer created.Close()
	return dir.setAccess(created)
}

// mode returns the permissions of a binary, and of a new directory.
func (dir *Directory) mode() fs.FileMode {
	if allowed := dir.config.FilePermissions; allowed != 0 {
		return 0o700 | (0o055 & allowed)
	}
	return 0o755
}

// setAccess takes an open file, because root would follow a link that the node's user has put in its place.
func (dir *Directory) setAccess(file *os.File) error {
	if owner := dir.config.FileUID; owner != nil && *owner != os.Geteuid() { // the systemd unit kills a caller of chown
		if err := file.Chown(*owner, -1); err != nil {
			return err
		}
	}
	return file.Chmod(dir.mode())
}

// createPartial returns a new file that is not executable. Its lock tells other processes that it is in use.
func (dir *Directory) createPartial() (*os.File, error) {
	dir.removeAbandoned()
	for {
		file, err := os.CreateTemp(dir.config.Directory, partialPrefix)
		if err != nil {
			return nil, err
		}
		_ = syscall.Flock(int(file.Fd()), syscall.LOCK_EX) // a file system without locks only keeps abandoned files
		if _, err := os.Lstat(file.Name()); !errors.Is(err, fs.ErrNotExist) {
			return file, nil
		}
		file.Close() // another process has removed it before the lock
	}
}

// removeAbandoned deletes the partial files of killed processes.
func (dir *Directory) removeAbandoned() {
	entries, _ := os.ReadDir(dir.config.Directory) // creating a file reports the error
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), partialPrefix) || !entry.Type().IsRegular() {
			continue
		}
		file, err := os.Open(filepath.Join(dir.config.Directory, entry.Name()))
		if err != nil {
			continue
		}
		if syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) == nil {
			os.Remove(file.Name())
		}
		file.Close()
	}
}

func unwritable(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("cannot write to plugin_directory: %w; choose a writable one, "+
			"or run `grove plugin init` as a user who may write there", err)
	}
	return fmt.Errorf("cannot write to plugin_directory: %w", err)
}
