package keyimport

import (
	"bufio"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// maxTitleLines is the number of lines that may precede the header.
const maxTitleLines = 100

var separators = []rune{',', ';', '\t', '|'}

var errNoHeader = errors.New("no header names a column key or sha256, with commas, " +
	"semicolons or tabs between the columns: " +
	"add such a line, or name your column with the column mapping key=HEADER or sha256=HEADER; " +
	"a file of JSON lines must start with an object")

// csvHeader is a line that names a column of keys or hashes.
type csvHeader struct {
	offset, line int
	separator    rune
	cells        []string
	fields       []field
	known        int // number of cells with a meaning
}

func (h *csvHeader) has(simplified string) bool {
	return slices.ContainsFunc(h.cells, func(cell string) bool { return simplify(cell) == simplified })
}

func newCSVReader(text io.Reader, separator rune) *csv.Reader {
	r := csv.NewReader(text)
	r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace, r.ReuseRecord = separator, -1, separator != '\t', true
	return r
}

// findHeader returns the first line that can be a header. A title such as "API key" can be one, too,
// so a directly following line with more known columns replaces it.
func findHeader(head string, columns Columns) (best csvHeader, found bool) {
	offset, number := 0, 0
	for line := range strings.Lines(head) {
		number++
		h := readHeader(line, columns)
		switch {
		case h.known > best.known:
			best, best.offset, best.line = h, offset, number
		case number > maxTitleLines, best.known > 0 && simplify(line) != "":
			return best, best.known > 0
		}
		offset += len(line)
	}
	return best, best.known > 0
}

// readHeader splits a line with the separator that gives the most known columns. The result is zero
// if the line is no header.
func readHeader(line string, columns Columns) (best csvHeader) {
	for _, separator := range separators {
		h := csvHeader{separator: separator}
		h.cells, _ = newCSVReader(strings.NewReader(line), separator).Read() // a malformed line has fewer cells
		for _, cell := range h.cells {
			f := columns.fieldOf(cell)
			if h.fields = append(h.fields, f); f != "" {
				h.known++
			}
		}
		better := h.known > best.known || h.known == best.known && len(h.cells) > len(best.cells)
		if better && (slices.Contains(h.fields, fieldKey) || slices.Contains(h.fields, fieldSHA256)) {
			best = h
		}
	}
	return best
}

// csvRows reads the rows after a header.
type csvRows struct {
	header csvHeader
	order  DateOrder
	text   *io.LimitedReader // to one row
	cells  *csv.Reader
}

func (r *Reader) startCSV(text *bufio.Reader, head string) error {
	h, found := findHeader(head, r.columns)
	if !found {
		return errNoHeader
	}
	if err := checkDistinct(h.fields); err != nil {
		return fmt.Errorf("line %d: %w", h.line, err)
	}
	if f := r.columns.missing(h.has); f != "" {
		return fmt.Errorf("line %d: the header lacks the column that is mapped to %s", h.line, f)
	}
	for i, cell := range h.cells {
		if err := r.noteHeader(cell, h.fields[i]); err != nil {
			return fmt.Errorf("line %d: %w", h.line, err)
		}
	}
	text.Discard(h.offset) // cannot fail: head is in the buffer
	rows := &csvRows{header: h, order: r.columns.DateOrder, text: &io.LimitedReader{R: text}}
	rows.cells = newCSVReader(rows.text, h.separator)
	r.next = rows.next
	return nil
}

func (c *csvRows) next() (Row, error) {
	for {
		c.text.N = maxRowBytes
		cells, err := c.cells.Read()
		syntax, malformed := errors.AsType[*csv.ParseError](err)
		switch {
		case malformed && (syntax.Line > syntax.StartLine || c.text.N == 0):
			return Row{}, fmt.Errorf("line %d: a quote is not closed, so the following lines cannot be read",
				c.lineOf(syntax.StartLine))
		case c.text.N == 0:
			return Row{}, fmt.Errorf("a line has more than %d bytes", maxRowBytes)
		case malformed:
			return Row{
				Line: c.lineOf(syntax.Line),
				Err:  errors.New(`a quote is misplaced: enclose the cell in quotes, and write "" for a quote in it`),
			}, nil
		case err != nil:
			return Row{}, err
		case slices.ContainsFunc(cells, hasText) && !c.isHeader(cells):
			line, _ := c.cells.FieldPos(0)
			return c.row(c.lineOf(line), cells), nil
		}
	}
}

// lineOf converts a line that counts from the header to a line of the file.
func (c *csvRows) lineOf(line int) int { return c.header.line - 1 + line }

func hasText(cell string) bool { return trim(cell) != "" }

// isHeader also recognizes the repeated headers of concatenated files.
func (c *csvRows) isHeader(cells []string) bool {
	return slices.EqualFunc(cells, c.header.cells, func(a, b string) bool {
		return strings.EqualFold(trim(a), trim(b))
	})
}

func (c *csvRows) row(line int, cells []string) Row {
	row, fields := Row{Line: line}, c.header.fields
	if len(cells) > len(fields) && slices.ContainsFunc(cells[len(fields):], hasText) {
		row.Err = fmt.Errorf("the row has %d cells and the header %d: enclose cells with a %q in quotes",
			len(cells), len(fields), c.header.separator)
	}
	for i, cell := range cells[:min(len(cells), len(fields))] {
		text, err := unguard(fields[i], cell)
		row.Err = cmp.Or(row.Err, err)
		row.set(fields[i], text, c.order)
	}
	return row
}
