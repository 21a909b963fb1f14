// Package auditlog finds the records of a token in the files of audit devices.
//
// Contract: damage never hides a record. Text before a record, such as the prefix of a device or
// the header of syslog, is skipped, and a cut record that names the token is reported as such.
package auditlog

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine/audit"
)

// maxLine is far above the size of a record, which devices bound.
const maxLine = 64 << 20

// Relation is the part that a token plays in a record.
type Relation string

// The relations. A record that fits several has the first of them.
const (
	Caller  Relation = "caller"  // the token sent the request
	Subject Relation = "subject" // the record reports its end, or announces it
	Issued  Relation = "issued"  // the response issues or renews it
	Named   Relation = "named"   // the request or the response mentions its accessor
	Cut     Relation = "cut"     // the record is incomplete
)

// Match is a record that concerns the token.
type Match struct {
	File     string          `json:"file"`
	Line     int             `json:"line"`
	Relation Relation        `json:"relation"`
	Record   json.RawMessage `json:"record"` // nil if it is cut

	Time  time.Time   `json:"-"` // zero if it is cut off
	Entry audit.Entry `json:"-"`
}

// Search holds the forms of one accessor: in clear, and hashed by each device.
type Search struct{ Names []string }

// ErrTruncated is wrapped if a compressed file ends early. Its matches up to there are reported.
var ErrTruncated = errors.New("the compressed file is incomplete")

// Scan reports the matches in a file, which may be compressed with gzip. It returns the number of
// lines that have a record.
func (s Search) Scan(name string, file io.Reader, found func(Match)) (records int, err error) {
	text, err := decompress(bufio.NewReader(file))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	lines := bufio.NewScanner(text)
	lines.Buffer(make([]byte, 64<<10), maxLine)
	for number := 1; lines.Scan(); number++ {
		if bytes.Contains(lines.Bytes(), recordStart) {
			records++
		}
		s.scanLine(lines.Bytes(), func(m Match) {
			m.File, m.Line = name, number
			found(m)
		})
	}
	switch err := lines.Err(); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return records, fmt.Errorf("%s: %w", name, ErrTruncated)
	case err != nil:
		return records, fmt.Errorf("%s: %w", name, err)
	}
	return records, nil
}

// The first bytes of compressed files.
var (
	gzipMagic    = []byte("\x1f\x8b")
	otherFormats = map[string]string{"\x28\xb5\x2f\xfd": "zstd", "\xfd7zXZ": "xz", "BZh": "bzip2", "PK\x03\x04": "zip"}
)

func decompress(file *bufio.Reader) (io.Reader, error) {
	head, _ := file.Peek(8) // the next read repeats an error
	for magic, format := range otherFormats {
		if bytes.HasPrefix(head, []byte(magic)) {
			return nil, fmt.Errorf("the file is compressed with %s: decompress it to standard input, "+
				"and name the file -", format)
		}
	}
	if !bytes.HasPrefix(head, gzipMagic) {
		return file, nil
	}
	text, err := gzip.NewReader(file)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrTruncated
	}
	return text, err
}

// recordStart begins every record.
var recordStart = []byte(`{"time":"`)

// scanLine reports the matches in one line. After a crash or a full disk, a line can hold a cut
// record and then a whole one.
func (s Search) scanLine(line []byte, found func(Match)) {
	for s.occursIn(line) {
		before, m, after := nextRecord(line)
		if s.occursIn(before) {
			found(Match{Relation: Cut, Time: timeOfFragment(before)})
		}
		if s.occursIn(m.Record) {
			m.Relation = s.relationTo(&m.Entry)
			found(m)
		}
		line = after
	}
}

func (s Search) occursIn(text []byte) bool {
	return slices.ContainsFunc(s.Names, func(name string) bool { return bytes.Contains(text, []byte(name)) })
}

// maxStarts bounds the attempts to decode a record from one line, each of which may read all of it.
const maxStarts = 64

// nextRecord splits a line at its first whole record. Without one, before is the whole line.
func nextRecord(line []byte) (before []byte, m Match, after []byte) {
	for at, attempts := 0, 0; attempts < maxStarts; at, attempts = at+1, attempts+1 {
		i := bytes.Index(line[at:], recordStart)
		if i < 0 {
			break
		}
		at += i
		d, entry := json.NewDecoder(bytes.NewReader(line[at:])), audit.Entry{}
		if d.Decode(&entry) != nil || entry.Request == nil {
			continue
		}
		if when, err := time.Parse(time.RFC3339Nano, entry.Time); err == nil {
			end := at + int(d.InputOffset())
			return line[:at], Match{Record: bytes.Clone(line[at:end]), Time: when, Entry: entry}, line[end:]
		}
	}
	return line, Match{}, nil
}

func timeOfFragment(fragment []byte) time.Time {
	_, rest, _ := bytes.Cut(fragment, recordStart)
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	when, _ := time.Parse(time.RFC3339Nano, string(text)) // zero if the time is cut off
	return when
}

func (s Search) relationTo(e *audit.Entry) Relation {
	is := func(a *audit.Auth) bool { return a != nil && slices.Contains(s.Names, a.Accessor) }
	switch {
	case slices.Contains(s.Names, e.Request.ClientTokenAccessor):
		return Caller
	case is(e.Auth) && e.Type != "request" && e.Type != "response":
		return Subject
	case e.Response != nil && is(e.Response.Auth):
		return Issued
	}
	return Named
}
