// Package spreadsheet writes CSV files that are safe to open in a spreadsheet.
//
// Contract: no cell that has passed Text is evaluated as a formula or converted to a number or a date.
package spreadsheet

import (
	"bytes"
	"encoding/csv"
	"strings"

	"github.com/tokengrove/grove/internal/lazyregexp"
)

// ContentType is the media type of the files.
const ContentType = "text/csv; charset=utf-8"

// NewWriter starts a file with a byte order mark, which makes Excel read it as UTF-8.
func NewWriter(file *bytes.Buffer) *csv.Writer {
	file.WriteString("\ufeff")
	w := csv.NewWriter(file)
	w.UseCRLF = true
	return w
}

var (
	// staysText matches the cells that no spreadsheet converts: those that start with a letter, times
	// in RFC 3339, UUIDs and accessors.
	staysText = lazyregexp.New(
		`^(?:$|\pL|\d{4}-\d\d-\d\dT[\d:]{8}Z$|[[:xdigit:]]{8}(?:-[[:xdigit:]]+){4}$|[[:alnum:]]{24}$)`)
	// convertedAnyway matches the exceptions: numbers, truth values and dates such as "Mar 1".
	convertedAnyway = lazyregexp.New(`(?i)^(?:\d+(?:e\d+)?|true|false|(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-./, ]*\d[-./,\d ]*)$`)
	// innerFormula matches the start of a formula in a spreadsheet that splits lines at semicolons.
	innerFormula = lazyregexp.New(`;([\s"]*[-+=@])`)
)

// Text marks a printable text with an apostrophe where a spreadsheet would take it for a formula, a
// number or a date.
func Text(text string) string {
	if strings.Contains(text, ";") {
		text = innerFormula.ReplaceAllString(text, ";'$1")
	}
	if !staysText.MatchString(text) || convertedAnyway.MatchString(text) {
		return "'" + text
	}
	return text
}
