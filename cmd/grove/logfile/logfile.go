// Package logfile copies the server's log to a file that it rotates by size and age, with the
// options and file names of Vault's log_file.
//
// Contract: a file that cannot be written never fails a write: the console is told once, and each later
// line tries the file again. A console or a file that hangs stops neither the caller nor the other of the
// two, and loses the lines beyond a backlog.
package logfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/tokengrove/grove/internal/fileowner"
)

// Config describes the file and its rotation.
type Config struct {
	// Path is the current file, or a folder for grove.log. If it is "", there is no file.
	Path     string
	MaxBytes int64         // rotates a file of this size; 0: no limit
	MaxAge   time.Duration // rotates a file this long after it was opened; 0: 24 hours
	MaxFiles int           // the number of rotated files to keep; 0: all; negative: none
}

const (
	defaultName = "grove.log"
	// DefaultMaxAge is the default of Config.MaxAge.
	DefaultMaxAge = 24 * time.Hour
)

// Writer writes lines to the console and to the file. It is safe for concurrent use.
type Writer struct {
	console io.Writer
	now     func() time.Time

	consoleQueue, fileQueue queue

	// Only the jobs of fileQueue use the other fields.
	cfg     Config
	file    *os.File // nil until the next write opens it
	size    int64
	opened  time.Time
	failing bool
}

// New returns a Writer. The first write opens the file.
func New(c Config, console io.Writer) *Writer {
	c.MaxAge = cmp.Or(max(c.MaxAge, 0), DefaultMaxAge)
	w := &Writer{cfg: c, console: console, now: time.Now}
	w.fileQueue.run(0, func(int) {
		if st, err := os.Stat(c.Path); strings.HasSuffix(c.Path, "/") || err == nil && st.IsDir() {
			w.cfg.Path = filepath.Join(c.Path, defaultName)
		}
	})
	return w
}

// Write implements io.Writer.
func (w *Writer) Write(line []byte) (int, error) {
	line = bytes.Clone(line)
	w.fileQueue.run(len(line), func(dropped int) {
		if w.cfg.Path == "" {
			return
		}
		err := w.writeFile(withGap(dropped, line))
		if err != nil && !w.failing {
			w.writeConsole(fmt.Appendf(nil, "cannot write or rotate log_file, the log continues here: %v\n", err))
		}
		w.failing = err != nil
	})
	w.writeConsole(line)
	return len(line), nil
}

func (w *Writer) writeConsole(line []byte) {
	w.consoleQueue.run(len(line), func(dropped int) { w.console.Write(withGap(dropped, line)) })
}

// withGap puts a note before a line that follows dropped ones.
func withGap(dropped int, line []byte) []byte {
	if dropped == 0 {
		return line
	}
	return fmt.Appendf(nil, "%d lines of the log were dropped, because this output was blocked\n%s", dropped, line)
}

// Reopen makes the next write open the file again, for tools such as logrotate that have moved it.
func (w *Writer) Reopen() { w.fileQueue.run(0, func(int) { w.closeFile() }) }

// Close writes the backlog if it can, and closes the file. Later lines go only to the console.
func (w *Writer) Close() {
	w.fileQueue.run(0, func(int) {
		w.closeFile()
		w.cfg.Path = ""
	})
	w.fileQueue.drain()
	w.consoleQueue.drain()
}

func (w *Writer) closeFile() {
	if w.file != nil {
		w.file.Close()
		w.file = nil
	}
}

// writeFile appends line, even if a due rotation fails.
func (w *Writer) writeFile(line []byte) error {
	var rotateErr error
	if w.file != nil && w.rotationDue() {
		rotateErr = w.rotate()
	}
	if w.file == nil {
		if err := w.open(); err != nil {
			return err
		}
	}
	n, err := w.file.Write(line)
	w.size += int64(n)
	return errors.Join(rotateErr, err)
}

func (w *Writer) rotationDue() bool {
	return w.cfg.MaxBytes > 0 && w.size >= w.cfg.MaxBytes || w.now().Sub(w.opened) >= w.cfg.MaxAge
}

func (w *Writer) open() error {
	f, err := fileowner.OpenFile(w.cfg.Path, os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	w.file, w.size, w.opened = f, 0, w.now()
	if st, err := f.Stat(); err == nil {
		w.size = st.Size()
	}
	return nil
}

// rotate renames NAME.EXT to NAME-NANOSECONDS.EXT, and deletes the oldest of those files. A device
// or a link, such as /dev/stdout, stays in its place.
func (w *Writer) rotate() error {
	w.closeFile()
	if st, err := os.Lstat(w.cfg.Path); err != nil || !st.Mode().IsRegular() {
		return nil
	}
	extension := cmp.Or(filepath.Ext(w.cfg.Path), ".log")
	stem := strings.TrimSuffix(w.cfg.Path, extension)
	if err := os.Rename(w.cfg.Path, fmt.Sprintf("%s-%019d%s", stem, w.now().UnixNano(), extension)); err != nil {
		return err
	}
	if w.cfg.MaxFiles == 0 {
		return nil
	}
	rotated := regexp.MustCompile(`^` + regexp.QuoteMeta(filepath.Base(stem)) + `-\d{19}` +
		regexp.QuoteMeta(extension) + `$`)
	return deleteOldest(filepath.Dir(w.cfg.Path), rotated, w.cfg.MaxFiles)
}

// deleteOldest deletes all but the last keep files in dir that match rotated.
func deleteOldest(dir string, rotated *regexp.Regexp, keep int) error {
	entries, err := os.ReadDir(dir) // sorted: oldest first
	for i := len(entries) - 1; i >= 0; i-- {
		if !rotated.MatchString(entries[i].Name()) {
			continue
		}
		if keep--; keep < 0 {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entries[i].Name())))
		}
	}
	return err
}
