// Package keyimport reads the keys that another system has exported, as CSV or JSON lines, and
// sends them to the API in batches. The command line and the web interface share it.
//
// Contract: a file is read once, as a stream. A row that cannot be read does not stop the others.
// Where a guess could import a wrong key, the package stops with an error that names the remedy. No
// error or notice quotes the values of a row.
package keyimport

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	// headBytes is the start of a file that decides about its format.
	headBytes = 64 << 10
	// maxRowBytes bounds the memory for a row, which an unclosed quote extends to the end of the file.
	maxRowBytes = 1 << 20
	// maxIgnored is the number of ignored columns that are named.
	maxIgnored = 32
)

// Reader reads the rows of a file.
type Reader struct {
	columns Columns
	next    func() (Row, error)
	ignored []string // the headers without a meaning
}

// NewReader detects the encoding and the format of a file, and reads its header.
func NewReader(file io.Reader, columns Columns) (*Reader, error) {
	text := bufio.NewReaderSize(transform.NewReader(file,
		transform.Chain(unicode.BOMOverride(encoding.Nop.NewDecoder()), new(lineEnds))), headBytes)
	head, err := text.Peek(headBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	r := &Reader{columns: columns}
	switch start := trim(string(head)); {
	case start == "":
		return nil, errors.New("the file is empty")
	case strings.HasPrefix(start, "PK\x03\x04"), strings.HasPrefix(start, "\xd0\xcf\x11\xe0"),
		strings.HasPrefix(start, "\x1f\x8b"):
		return nil, errors.New("the file is a workbook or is compressed: save it as CSV, or unpack it")
	case bytes.IndexByte(head, 0) >= 0:
		return nil, errors.New("the file has zero bytes, as UTF-16 without a byte order mark does: save it as UTF-8")
	case start[0] == '{', start[0] == '[' && strings.HasPrefix(trim(start[1:]), "{"):
		err = r.startJSON(text, start)
	default:
		err = r.startCSV(text, string(head))
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Read returns the next row, and io.EOF after the last one. Other errors end the file, too.
func (r *Reader) Read() (Row, error) {
	row, err := r.next()
	if _, chosen := r.columns.mapped[fieldKey]; err != nil || chosen || row.Key.SHA256 != "" {
		return row, err
	}
	// Imported as a key, a hash would open the account for everyone who has seen the old database.
	if _, isDigest := wire.ParseSHA256(row.Key.Key); isDigest {
		return row, fmt.Errorf("line %d: the key could also be a SHA-256 hash: "+
			"say which it is with the column mapping key=HEADER or sha256=HEADER", row.Line)
	}
	return row, nil
}

// Ignored returns the headers that have had no meaning so far.
func (r *Reader) Ignored() []string { return r.ignored }

// noteHeader remembers a header if it is ignored, and refuses one that must not be.
func (r *Reader) noteHeader(header string, f field) error {
	if f != "" && f != fieldIgnore {
		return nil
	}
	if shown := shownHeader(header); shown != "" && len(r.ignored) < maxIgnored && !slices.Contains(r.ignored, shown) {
		r.ignored = append(r.ignored, shown)
	}
	if f == fieldIgnore {
		return nil
	}
	return checkUnknown(header)
}

// lineEnds is a transform.Transformer that replaces CR LF and CR by LF.
type lineEnds struct{ afterCR bool }

func (l *lineEnds) Reset() { l.afterCR = false }

func (l *lineEnds) Transform(dst, src []byte, _ bool) (written, read int, err error) {
	for ; read < len(src); read++ {
		if written == len(dst) {
			return written, read, transform.ErrShortDst
		}
		c := src[read]
		switch {
		case c == '\r':
			dst[written], written = '\n', written+1
		case c != '\n' || !l.afterCR:
			dst[written], written = c, written+1
		}
		l.afterCR = c == '\r'
	}
	return written, read, nil
}
