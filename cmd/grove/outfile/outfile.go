// Package outfile writes secret data to the files that users name on the command line.
//
// Contract: a regular file is replaced atomically and durably by one with mode 0600, or stays as it
// was. Symbolic links are followed and stay. Everything else, such as a pipe, a device or
// /dev/stdout, is written into and never replaced.
package outfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tokengrove/grove/cluster/disk"
)

// maxLinks is the length of the longest chain of symbolic links, as in Linux.
const maxLinks = 40

// File is an output that is being written.
type File struct {
	file     *os.File
	target   string // the regular file that Commit replaces; "" for a stream
	borrowed bool   // file is standard output, and stays open
	err      error
}

// Is reports whether name refers to the open file w, as /dev/stdout does for standard output.
func Is(name string, w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	named, err := os.Stat(name)
	if err != nil {
		return false
	}
	open, err := f.Stat()
	return err == nil && os.SameFile(named, open)
}

// Create opens an output. For a named pipe it waits for a reader until ctx ends. The caller must
// call Close.
func Create(ctx context.Context, name string, stdout io.Writer) (*File, error) {
	if Is(name, stdout) {
		return &File{file: stdout.(*os.File), borrowed: true}, nil
	}
	st, err := os.Stat(name)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case err == nil && st.IsDir():
		return nil, fmt.Errorf("%s is a folder: name a file", name)
	case err == nil && !st.Mode().IsRegular():
		return openStream(ctx, name, os.O_WRONLY)
	}
	target, err := followLinks(name)
	switch {
	case err != nil:
		return nil, err
	case isDescriptor(target): // the shell has opened the file, and has truncated it if asked to
		return openStream(ctx, name, os.O_WRONLY|os.O_APPEND)
	}
	f, err := os.CreateTemp(filepath.Dir(target), "."+filepath.Base(target)+".*")
	if err != nil {
		return nil, fmt.Errorf("creating a file in %s: %w", filepath.Dir(target), errors.Unwrap(err))
	}
	return &File{file: f, target: target}, nil
}

// followLinks returns the path at the end of a chain of symbolic links, which need not exist. It
// stops at the name of a file descriptor.
func followLinks(name string) (string, error) {
	for range maxLinks {
		// filepath.Dir and Join would resolve ".." without regard to links.
		dir, base := filepath.Split(name)
		dir, err := filepath.EvalSymlinks(dir + ".")
		if err != nil {
			return "", err
		}
		name = filepath.Join(dir, base)
		next, err := os.Readlink(name)
		if err != nil || isDescriptor(name) {
			return name, nil
		}
		if name = next; !filepath.IsAbs(next) {
			name = dir + string(filepath.Separator) + next
		}
	}
	return "", fmt.Errorf("%s: too many levels of symbolic links", name)
}

// isDescriptor reports whether a path names an open file of a process.
func isDescriptor(path string) bool {
	dir := filepath.Dir(path)
	return dir == "/dev/fd" || strings.HasPrefix(dir, "/proc/") && filepath.Base(dir) == "fd"
}

// openStream opens an existing file. The system call cannot be interrupted, so after the end of ctx
// its goroutine lasts until a reader comes or the process ends.
func openStream(ctx context.Context, name string, flag int) (*File, error) {
	opened := make(chan *File)
	go func() {
		f, err := os.OpenFile(name, flag, 0)
		select {
		case opened <- &File{file: f, err: err}:
		case <-ctx.Done():
			f.Close()
		}
	}()
	select {
	case f := <-opened:
		if f.err != nil {
			return nil, f.err
		}
		return f, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting for a reader of %s: %w", name, ctx.Err())
	}
}

// Write implements io.Writer.
func (f *File) Write(b []byte) (n int, err error) {
	if f.err == nil {
		n, f.err = f.file.Write(b)
	}
	return n, f.err
}

// Err returns the first error of Write.
func (f *File) Err() error { return f.err }

// IsStream reports whether the written bytes have reached their destination before Commit.
func (f *File) IsStream() bool { return f.target == "" }

// Commit completes the output.
func (f *File) Commit() error {
	switch {
	case f.err != nil || f.borrowed:
		return f.err
	case f.IsStream():
		return f.file.Close()
	}
	if err := errors.Join(f.file.Sync(), f.file.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.file.Name(), f.target); err != nil {
		return err
	}
	return disk.SyncDir(filepath.Dir(f.target))
}

// Close releases the output. Before Commit, it leaves a regular file as it was.
func (f *File) Close() {
	if !f.borrowed {
		f.file.Close()
	}
	if !f.IsStream() {
		os.Remove(f.file.Name())
	}
}
