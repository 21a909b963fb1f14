package keyimport

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxKnownNames bounds the cache of the meanings of names.
const maxKnownNames = 1024

// jsonRows reads a file with one object on each line. The names of its members are the headers.
type jsonRows struct {
	reader *Reader
	lines  *bufio.Scanner
	line   int
	fields map[string]field // by name
	seen   map[string]bool  // the simplified names that are mapped
}

func (r *Reader) startJSON(text io.Reader, start string) error {
	first, _, _ := strings.Cut(start, "\n")
	if start[0] == '[' || trim(first) == "{" {
		return errors.New("the file is JSON, but does not have one object on each line: convert it, " +
			"for example with jq -c '.[]' for a list, or jq -c . for objects")
	}
	rows := &jsonRows{reader: r, lines: bufio.NewScanner(text), fields: map[string]field{}, seen: map[string]bool{}}
	rows.lines.Buffer(nil, maxRowBytes)
	r.next = rows.next
	return nil
}

func (j *jsonRows) next() (Row, error) {
	for j.lines.Scan() {
		if j.line++; hasText(j.lines.Text()) {
			return j.row(trim(j.lines.Text()))
		}
	}
	if errors.Is(j.lines.Err(), bufio.ErrTooLong) {
		return Row{}, fmt.Errorf("line %d has more than %d bytes: want one object on each line", j.line+1, maxRowBytes)
	}
	// An object may omit a member, so only the end of the file shows that a mapping is misspelled.
	if f := j.reader.columns.missing(func(name string) bool { return j.seen[name] }); f != "" && j.lines.Err() == nil {
		return Row{}, fmt.Errorf("no line has the member that is mapped to %s", f)
	}
	return Row{}, cmp.Or(j.lines.Err(), io.EOF)
}

func (j *jsonRows) row(text string) (Row, error) {
	var object map[string]json.RawMessage
	switch {
	case !utf8.ValidString(text):
		return Row{Line: j.line, Err: errEncoding}, nil
	case json.Unmarshal([]byte(text), &object) != nil:
		return Row{Line: j.line, Err: errors.New("the line is not one complete JSON object")}, nil
	}
	names := slices.Sorted(maps.Keys(object))
	fields := make([]field, len(names))
	for i, name := range names {
		var err error
		if fields[i], err = j.fieldOf(name); err == nil && fields[i] == "" {
			err = checkNested(name, object[name])
		}
		if err != nil {
			return Row{}, fmt.Errorf("line %d: %w", j.line, err)
		}
	}
	row := Row{Line: j.line, Err: checkDistinct(fields)}
	for i, name := range names {
		row.set(fields[i], textOf(object[name]), j.reader.columns.DateOrder)
	}
	return row, nil
}

func (j *jsonRows) fieldOf(name string) (field, error) {
	f, known := j.fields[name]
	if known {
		return f, nil
	}
	f = j.reader.columns.fieldOf(name)
	if len(j.fields) < maxKnownNames {
		j.fields[name] = f
	}
	if simplified := simplify(name); j.reader.columns.fields[simplified] != "" {
		j.seen[simplified] = true
	}
	return f, j.reader.noteHeader(name, f)
}

// checkNested is checkUnknown for the members of an object that would be ignored.
func checkNested(name string, value json.RawMessage) error {
	var object map[string]json.RawMessage
	if value[0] != '{' || json.Unmarshal(value, &object) != nil {
		return nil
	}
	for member := range object {
		if checkUnknown(member) != nil {
			return fmt.Errorf("the object %[1]q may say that a key has ended: move its members to the top, "+
				"or choose the column mapping ignore=%[1]s", shownHeader(name))
		}
	}
	return nil
}
