package audit

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tokengrove/grove/internal/fileowner"
)

// file reads the options of a file device.
func (p *optionParser) file(c *Config) sink {
	path := strings.TrimSpace(p.text("file_path", p.text("path", "")))
	mode := p.mode("mode")
	switch path {
	case "":
		p.fail(`"file_path" is required`)
	case "stdout":
		return stream{c.Stdout}
	case "discard":
		return stream{io.Discard}
	}
	return &file{path: path, mode: mode}
}

// stream is a sink that needs no opening or closing.
type stream struct{ out io.Writer }

func (s stream) open() error                 { return nil }
func (s stream) write(b []byte) (int, error) { return s.out.Write(b) }
func (s stream) close()                      {}
func (s stream) oneLinePerWrite() bool       { return false }

// file is a sink that appends to a file. Log rotation renames the file and then reopens the sink.
type file struct {
	path string
	mode os.FileMode // 0 keeps the mode of an existing file
	out  *os.File
	in   *os.File // read handle; nil unless the file is regular and readable
	// named is set if the file had a name when it was opened. The file behind /dev/stdout may have none.
	named bool
}

func (f *file) open() error {
	createMode := cmp.Or(f.mode, 0o600)
	err := fileowner.MkdirAll(filepath.Dir(f.path), 0o700)
	var out *os.File
	if err == nil {
		// With O_NONBLOCK, opening a named pipe without a reader fails instead of blocking.
		out, err = fileowner.OpenFile(f.path, os.O_APPEND|os.O_WRONLY|syscall.O_NONBLOCK, createMode)
	}
	if err == nil {
		err = f.chmod(out)
	}
	if err != nil {
		if out != nil {
			out.Close()
		}
		return fmt.Errorf("unable to open %q for writing: %w", f.path, err)
	}
	f.out, f.named = out, !isDeleted(out)
	f.openReader()
	return nil
}

// openReader opens the read handle for continuesPartialLine, if possible.
func (f *file) openReader() {
	st, err := f.out.Stat()
	if err != nil || !st.Mode().IsRegular() {
		return
	}
	in, err := os.Open(f.path)
	if err != nil {
		return
	}
	// The file may have been rotated between the two opens.
	if same, err := in.Stat(); err != nil || !os.SameFile(st, same) {
		in.Close()
		return
	}
	f.in = in
}

// chmod applies the configured mode to a regular file.
func (f *file) chmod(out *os.File) error {
	st, err := out.Stat()
	if err != nil || f.mode == 0 || !st.Mode().IsRegular() || st.Mode().Perm() == f.mode {
		return err
	}
	return f.excuseChmod(out.Chmod(f.mode), st.Mode())
}

// excuseChmod drops the error for a file of another owner, as logrotate's "create 0660 root grove" makes it.
// That owner decides about the group, but the file must not be more open to others than the configured mode.
func (f *file) excuseChmod(err error, actual os.FileMode) error {
	if errors.Is(err, os.ErrPermission) && actual&^f.mode&0o007 == 0 {
		return nil
	}
	return err
}

// write appends b. A killed writer or a full disk can leave a partial line at the end of the file.
// The first line of b then merges with it and cannot be parsed, so it is written again.
func (f *file) write(b []byte) (int, error) {
	if f.named && !surelyLinked(f.out) && isDeleted(f.out) { // the writer then opens the path again
		return 0, fmt.Errorf("%q was deleted", f.path)
	}
	n, err := f.out.Write(b)
	first := b[:bytes.IndexByte(b, '\n')+1]
	for last := n; last >= len(first) && f.continuesPartialLine(last); {
		var retryErr error
		if last, retryErr = f.out.Write(first); retryErr != nil {
			n, err = 0, retryErr
			break
		}
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = fmt.Errorf("the disk is full: %w", err)
	}
	return n, err
}

// continuesPartialLine reports whether the last n bytes written start in the middle of a line. A
// check before the write could mistake another process's ongoing write for a partial line.
func (f *file) continuesPartialLine(n int) bool {
	if f.in == nil {
		return false
	}
	end, err := f.out.Seek(0, io.SeekCurrent)
	before := end - int64(n) - 1
	if err != nil || before < 0 {
		return false
	}
	var b [1]byte
	_, err = f.in.ReadAt(b[:], before)
	return err == nil && b[0] != '\n'
}

func (f *file) close() {
	f.out.Close()
	if f.in != nil {
		f.in.Close()
	}
	f.out, f.in = nil, nil
}

func (f *file) oneLinePerWrite() bool { return false }
