// Package damage corrupts the data directory of a stopped node, to simulate disk faults and
// operator mistakes.
package damage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Written returns the length of b without trailing zeros, with which log segments are preallocated.
func Written(b []byte) int {
	// Comparing blocks is much faster than comparing bytes, above all with the race detector.
	for zeros := make([]byte, 4096); bytes.HasSuffix(b, zeros); {
		b = b[:len(b)-len(zeros)]
	}
	return len(bytes.TrimRight(b, "\x00"))
}

// FlipBit flips one bit of a file. at receives the length without trailing zeros and returns the
// offset of the byte to change. An empty file is left unchanged.
func FlipBit(file string, at func(written int) int) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	n := Written(b)
	if n == 0 {
		return nil
	}
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	i := at(n)
	if _, err := f.WriteAt([]byte{b[i] ^ 1}, int64(i)); err != nil {
		return err
	}
	return f.Close()
}

// Halve truncates a file to half of its length, not counting trailing zeros.
func Halve(file string) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.Truncate(file, int64(Written(b)/2))
}

// Files lists the files below a directory, in lexical order.
func Files(dir string) (files []string, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	return files, err
}

// Copy copies a directory recursively. Blocks of zeros become holes in sparse files. A file that
// vanishes meanwhile is left out, because a running node may rename or delete a temporary file at any time.
func Copy(to, from string) error {
	return filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if e.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		}
		if err := copyFile(filepath.Join(to, rel), path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("copying %s: %w", path, err)
		}
		return nil
	})
}

func copyFile(to, from string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	block, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for off := int64(0); ; {
		n, err := io.ReadFull(in, block)
		if !bytes.Equal(block[:n], zeros[:n]) {
			if _, err := out.WriteAt(block[:n], off); err != nil {
				return err
			}
		}
		off += int64(n)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return errors.Join(out.Truncate(off), out.Close())
		}
		if err != nil {
			return err
		}
	}
}

// Any damages one file of a data directory and describes the damage. level, from 0 to 99, selects
// the file and the offset. Every fifth level truncates the file; the others flip a bit.
func Any(dir string, level int) (what string, err error) {
	files, err := Files(dir)
	if err != nil || len(files) == 0 {
		return "nothing to damage", err
	}
	file := files[level%len(files)]
	if level%5 == 0 {
		return "the second half is cut off: " + file, Halve(file)
	}
	return "a bit is flipped: " + file, FlipBit(file, func(written int) int { return written * level / 100 })
}
