package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/task"
)

const (
	// lockTimeout is how long to wait for a process that is just ending.
	lockTimeout = time.Second
	// watchInterval is how often a Lock checks that the configured path still leads to its directory.
	watchInterval = time.Second
)

// Lock is an open data directory that no other node can use. It locks the directory itself, so
// there is no lock file that it would have to write or that somebody could delete.
type Lock struct {
	file       *os.File
	info       fs.FileInfo
	configured string
	absolute   string // configured, independent of the working directory
	path       string
	pathInText *regexp.Regexp

	lost   chan struct{} // closed when err is set
	closed chan struct{}

	mu    sync.Mutex
	users int
	err   error
}

// Acquire locks a directory, which it creates if necessary. The caller closes the Lock.
func Acquire(dir string) (*Lock, error) {
	l := &Lock{configured: filepath.Clean(dir), users: 1, lost: make(chan struct{}), closed: make(chan struct{})}
	if err := l.open(); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := l.lock(); err != nil {
		return nil, errors.Join(err, l.file.Close())
	}
	go l.watch() // Close does not wait for it, because the file system may never answer
	return l, nil
}

func (l *Lock) open() (err error) {
	l.absolute = l.configured
	if !filepath.IsAbs(l.configured) {
		wd, err := syscall.Getwd() // os.Getwd may name a link, whose ".." is another folder
		if err != nil {
			return fmt.Errorf("finding the working directory: %w", err)
		}
		l.absolute = filepath.Join(wd, l.configured)
	}
	if err := disk.MkdirAll(l.configured); err != nil {
		return err
	}
	if l.file, err = os.OpenFile(l.configured, os.O_RDONLY|syscall.O_DIRECTORY, 0); err != nil {
		return err
	}
	if l.info, err = l.file.Stat(); err != nil {
		return errors.Join(err, l.file.Close())
	}
	l.path = fmt.Sprintf("/proc/self/fd/%d", l.file.Fd())
	l.pathInText = regexp.MustCompile(l.path + `\b`)
	if info, err := os.Stat(l.path); err != nil || !os.SameFile(info, l.info) {
		l.path = l.configured
	}
	return nil
}

func (l *Lock) lock() error {
	for end := time.Now().Add(lockTimeout); ; time.Sleep(lockTimeout / 20) {
		err := flock(l.file, syscall.LOCK_EX)
		if !errors.Is(err, syscall.EWOULDBLOCK) { // some file systems can lock files only
			err = l.probeVotes()
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("data directory %s is in use by another process: "+
				"stop that process, or give this one another path", l.configured)
		}
	}
}

// probeVotes tests whether another process has locked raft.db, the file with Raft's votes. Earlier
// releases lock only that file, and on a network file system only that lock is visible to other
// hosts.
func (l *Lock) probeVotes() error {
	f, err := os.OpenFile(filepath.Join(l.path, "raft.db"), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return errors.Join(flock(f, syscall.LOCK_SH), flock(f, syscall.LOCK_UN), f.Close())
}

func flock(f *os.File, how int) error { return syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB) }

// Path returns the path for all access to the directory. On Linux it leads through the open descriptor, so
// that not even a library can follow the configured path to another directory. It is valid until Close.
func (l *Lock) Path() string { return l.path }

// ConfiguredPath returns the path that operators know.
func (l *Lock) ConfiguredPath() string { return l.configured }

// Translate replaces Path in a message with ConfiguredPath.
func (l *Lock) Translate(message string) string {
	if l.path == l.configured || !strings.Contains(message, l.path) {
		return message
	}
	return l.pathInText.ReplaceAllLiteralString(message, l.configured)
}

// TranslateError is Translate for an error, which may be nil.
func (l *Lock) TranslateError(err error) error {
	if err == nil || l.Translate(err.Error()) == err.Error() {
		return err
	}
	return translatedError{l.Translate(err.Error()), err}
}

type translatedError struct {
	message string
	cause   error
}

func (e translatedError) Error() string { return e.message }
func (e translatedError) Unwrap() error { return e.cause }

func (l *Lock) watch() {
	for l.Check() == nil {
		select {
		case <-task.Tick(watchInterval):
		case <-l.closed:
			return
		}
	}
}

// Check abandons the directory if the configured path no longer leads to it, and returns Err. If it
// cannot tell where the path leads, as after a denied permission, it keeps the directory.
func (l *Lock) Check() error {
	info, err := os.Stat(l.absolute)
	gone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	replaced := err == nil && !os.SameFile(info, l.info)
	if gone || replaced {
		return l.Abandon("no longer is the directory that this node has locked: " +
			"it was moved or deleted, or a volume was mounted late")
	}
	return l.Err()
}

// Abandon ends the use of the directory for good, and returns Err. The argument describes what has
// happened, and follows the directory's name in the error.
func (l *Lock) Abandon(what string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = fmt.Errorf("data directory %s %s. Check that the path leads to the right data, "+
			"and start the node again", l.configured, what)
		close(l.lost)
	}
	return l.err
}

// Lost returns a channel that is closed when the directory is abandoned. The node must then stop.
func (l *Lock) Lost() <-chan struct{} { return l.lost }

// Err returns why the directory was abandoned, or nil.
func (l *Lock) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Share adds a user of the lock. Each user must call Close.
func (l *Lock) Share() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.users == 0 {
		return fmt.Errorf("data directory %s is no longer locked", l.configured)
	}
	l.users++
	return nil
}

// Close unlocks the directory when its last user calls it.
func (l *Lock) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.users--
	if l.users != 0 {
		return nil
	}
	close(l.closed)
	// The explicit unlock is needed because a child process that is just starting shares the
	// descriptor.
	_ = flock(l.file, syscall.LOCK_UN)
	return l.file.Close()
}
