package plugin

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tokengrove/grove/internal/detach"
)

const noDirectoryText = "plugin_directory is not set in the server's configuration"

// CheckDirectory returns an Error if no plugin can run from the directory.
func (r *Runner) CheckDirectory() error {
	r = r.orEmpty()
	_, err := inDirectory(context.Background(), r, Binary{}, func(context.Context) (string, error) {
		return r.resolveDirectory(Binary{})
	})
	return err
}

// Sum returns the SHA-256 of a file in the directory, in hexadecimal.
func (r *Runner) Sum(command string) (string, error) {
	return r.orEmpty().cachedSum(context.Background(), Binary{Name: command, Command: command})
}

// Check returns an Error unless the binary is present, may be run, and has its registered hash. It
// reads the file only if that has changed since the last call. A start always reads it.
func (r *Runner) Check(b Binary) error {
	return r.orEmpty().check(context.Background(), b)
}

func (r *Runner) check(ctx context.Context, b Binary) error {
	sum, err := r.cachedSum(ctx, b)
	if err != nil {
		return err
	}
	return b.compareSum(sum)
}

func (r *Runner) cachedSum(ctx context.Context, b Binary) (string, error) {
	return inDirectory(ctx, r, b, func(context.Context) (string, error) {
		f, info, err := r.open(b)
		if err != nil {
			return "", err
		}
		defer f.Close()
		if sum, ok := r.sums.get(b.Command, info); ok {
			return sum, nil
		}
		began := time.Now()
		sum, err := b.hash(f)
		if err == nil {
			r.sums.put(b.Command, info, sum, began)
		}
		return sum, err
	})
}

// inDirectory abandons a call if the file system hangs.
func inDirectory[T any](ctx context.Context, r *Runner, b Binary, call func(context.Context) (T, error)) (T, error) {
	result, err := detach.Call(ctx, r.files.At("plugin_directory"), detach.CallTimeout, call)
	if _, known := errors.AsType[*Error](err); err != nil && !known {
		err = b.errorf(NoDirectory, "%v", err)
	}
	return result, err
}

// resolveDirectory checks the directory, and returns its absolute path without symbolic links.
func (r *Runner) resolveDirectory(b Binary) (string, error) {
	if r.cfg.Unusable != nil { // its text may have paths, which only CheckConfigured shows
		return "", b.errorf(NoDirectory, "the plugin options of the configuration are unusable: see `grove operator diagnose`")
	}
	if r.cfg.Directory == "" {
		return "", b.errorf(NoDirectory, noDirectoryText)
	}
	dir, err := filepath.Abs(r.cfg.Directory)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	var info fs.FileInfo
	if err == nil {
		info, err = os.Stat(dir)
	}
	if err == nil && !info.IsDir() {
		err = errors.New("it is not a directory")
	}
	if err == nil {
		err = r.checkAccess(info)
	}
	if err == nil && r.cfg.CheckWriters != nil {
		err = r.cfg.CheckWriters()
	}
	if err != nil {
		return "", b.errorf(NoDirectory, "plugin_directory is unusable: %v", withoutPath(err))
	}
	return dir, nil
}

// open opens the file of a binary. A symbolic link must end below the directory, as those of a
// Kubernetes volume do.
func (r *Runner) open(b Binary) (*os.File, fs.FileInfo, error) {
	dir, err := r.resolveDirectory(b)
	if err != nil {
		return nil, nil, err
	}
	if err := validateCommand(b.Command); err != nil {
		return nil, nil, b.errorf(Missing, "%v", err)
	}
	unusable := func(err error) error {
		return b.errorf(Missing, "file %q in plugin_directory: %v", b.Command, withoutPath(err))
	}
	path, err := filepath.EvalSymlinks(filepath.Join(dir, b.Command))
	if err != nil {
		return nil, nil, unusable(err)
	}
	if inside, err := filepath.Rel(dir, path); err != nil || !filepath.IsLocal(inside) {
		return nil, nil, unusable(errors.New("it is a link that leads out of the directory"))
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0) // a pipe must not block
	if err != nil {
		return nil, nil, unusable(err)
	}
	info, err := f.Stat()
	if err == nil {
		err = r.checkExecutable(info)
	}
	if err != nil {
		f.Close()
		return nil, nil, unusable(err)
	}
	return f, info, nil
}

func (r *Runner) checkExecutable(info fs.FileInfo) error {
	switch {
	case !info.Mode().IsRegular():
		return errors.New("it is not a regular file")
	case info.Mode()&0o111 == 0:
		return errors.New("it is not executable: run chmod +x")
	}
	return r.checkAccess(info)
}

// checkAccess applies the rules for the owner and the mode of the directory and its files.
func (r *Runner) checkAccess(info fs.FileInfo) error {
	mode, allowed := info.Mode().Perm(), r.cfg.FilePermissions
	switch owner := ownerOf(info); {
	case r.cfg.FileUID != nil && owner != *r.cfg.FileUID:
		return fmt.Errorf("it belongs to user %d, and plugin_file_uid is %d", owner, *r.cfg.FileUID)
	case allowed != 0 && mode&0o077&^allowed != 0:
		return fmt.Errorf("its mode %04o allows more than plugin_file_permissions %04o", mode, allowed)
	case allowed == 0 && mode&0o002 != 0:
		return errors.New("everyone may write to it: run chmod o-w")
	}
	return nil
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// withoutPath keeps the node's paths out of errors, which clients without a token may see.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

func (b Binary) hash(content io.Reader) (string, error) {
	h := sha256.New()
	if _, err := io.Copy(h, content); err != nil {
		return "", b.errorf(Missing, "reading file %q in plugin_directory: %v", b.Command, withoutPath(err))
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

func (b Binary) compareSum(sum string) error {
	if strings.EqualFold(sum, b.SHA256) {
		return nil
	}
	return b.errorf(Altered, "the SHA-256 of file %q differs from the registered checksum: "+
		"restore the file, or register it again", b.Command)
}

// timestampStep exceeds the resolution of file times. A file that is younger could change again
// and keep its time.
const timestampStep = 2 * time.Second

// sumCache remembers the hashes of unchanged files.
type sumCache struct {
	mu        sync.Mutex
	byCommand map[string]fileSum
}

type fileSum struct {
	info fs.FileInfo
	sum  string
}

func (c *sumCache) get(command string, info fs.FileInfo) (sum string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known, ok := c.byCommand[command]
	return known.sum, ok && os.SameFile(known.info, info) && known.info.Size() == info.Size() &&
		changeTime(known.info).Equal(changeTime(info))
}

func (c *sumCache) put(command string, info fs.FileInfo, sum string, hashed time.Time) {
	if hashed.Sub(changeTime(info)).Abs() < timestampStep {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byCommand == nil {
		c.byCommand = map[string]fileSum{}
	}
	c.byCommand[command] = fileSum{info, sum}
}
