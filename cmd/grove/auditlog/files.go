package auditlog

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"
)

// Files is a set of open files. Each scan sees the same bytes, even if a file grows or is rotated.
type Files struct {
	// Progress, if set, is called during a scan. The total is -1 if a file is a stream.
	Progress func(done, total int64)

	files  []*file
	opened []*os.File
	seen   []os.FileInfo
}

// file has either content or a stream.
type file struct {
	name    string
	content io.ReaderAt
	size    int64
	stream  io.Reader
}

// Open opens files, all files below folders, and stdin for the name "-".
func Open(names []string, stdin io.Reader) (*Files, error) {
	f := new(Files)
	for _, name := range names {
		if name == "-" {
			f.files = append(f.files, &file{name: name, stream: stdin})
		} else if err := f.add(name, true); err != nil {
			f.Close()
			return nil, err
		}
	}
	if len(f.files) == 0 {
		return nil, fmt.Errorf("there is no file in %q", names)
	}
	return f, nil
}

// FromBytes returns a set of one file in memory.
func FromBytes(name string, content []byte) *Files {
	return &Files{files: []*file{{name: name, content: bytes.NewReader(content), size: int64(len(content))}}}
}

// add opens a pipe only if the user has named it: reading one in a folder would take records from its collector.
func (f *Files) add(name string, named bool) error {
	if name == "" {
		return errors.New("the name of an audit file is empty")
	}
	info, err := os.Stat(name)
	if err != nil || slices.ContainsFunc(f.seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
		return err
	}
	switch f.seen = append(f.seen, info); {
	case info.IsDir():
		entries, err := os.ReadDir(name)
		for i := 0; i < len(entries) && err == nil; i++ {
			err = f.add(filepath.Join(name, entries[i].Name()), false)
		}
		return err
	case !info.Mode().IsRegular() && !named:
		return nil
	}
	in, err := os.Open(name)
	if err != nil {
		return err
	}
	added := &file{name: name, content: in, size: info.Size()}
	if !info.Mode().IsRegular() {
		added = &file{name: name, stream: in}
	}
	f.opened, f.files = append(f.opened, in), append(f.files, added)
	return nil
}

// KeepStreams copies streams to temporary files, so that they can be scanned more than once.
func (f *Files) KeepStreams() error {
	for _, in := range f.files {
		if in.stream == nil {
			continue
		}
		kept, err := os.CreateTemp("", "grove-audit-")
		if err == nil {
			f.opened = append(f.opened, kept)
			os.Remove(kept.Name()) // so that nothing remains if the process is killed
			in.size, err = io.Copy(kept, &progressReader{Reader: in.stream, report: f.Progress, total: -1})
		}
		if err != nil {
			return fmt.Errorf("copying %s to a temporary file (TMPDIR names the folder): %w", in.name, err)
		}
		in.content, in.stream = kept, nil
	}
	return nil
}

// Close closes the files.
func (f *Files) Close() {
	for _, in := range f.opened {
		in.Close()
	}
}

func (f *Files) size() (total int64) {
	for _, in := range f.files {
		if in.stream != nil {
			return -1
		}
		total += in.size
	}
	return total
}

func (f *file) reader() io.Reader {
	if f.stream != nil {
		return f.stream
	}
	return io.NewSectionReader(f.content, 0, f.size)
}

type progressReader struct {
	io.Reader
	report      func(done, total int64) // may be nil
	done, total int64
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if r.done += int64(n); r.report != nil && n > 0 {
		r.report(r.done, r.total)
	}
	return n, err
}

var errFormat = errors.New("unpack it first, or decompress it to standard input and name the file -")

// maxLayers bounds the compressions and encodings of one file.
const maxLayers = 4

// plainText undoes compression and UTF-16, which it recognizes by the first bytes.
func plainText(in io.Reader) (_ io.Reader, err error) {
	for range maxLayers {
		buffered := bufio.NewReader(in)
		head, _ := buffered.Peek(512) // the next read repeats an error
		starts := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
		switch {
		case starts("\x1f\x8b"):
			in, err = gzip.NewReader(buffered)
		case starts("\x28\xb5\x2f\xfd"):
			in, err = zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1)) // without goroutines
		case starts("BZh"):
			in = bzip2.NewReader(buffered)
		case starts("\xff\xfe"), starts("\xfe\xff"), starts("{\x00\"\x00"):
			in = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(buffered)
		case starts("\xfd7zXZ"):
			err = fmt.Errorf("the file is compressed with xz: %w", errFormat)
		case starts("PK\x03\x04"), len(head) == 512 && string(head[257:262]) == "ustar" && head[511] == 0:
			err = fmt.Errorf("the file is a zip or tar archive: %w", errFormat)
		default:
			return buffered, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return in, nil
}
