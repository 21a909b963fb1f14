package output

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
	"golang.org/x/term"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// Style is the ANSI code of a text attribute.
type Style int

// Styles of a Line.
const (
	Plain  Style = 0
	Bold   Style = 1
	Red    Style = 31
	Green  Style = 32
	Yellow Style = 33
)

// Line is one line of output. Text may be untrusted input.
type Line struct {
	Text  string
	Style Style
}

// measureTerminal returns the width of standard output and whether it may be colored. The width is
// 0 if standard output is no terminal.
func measureTerminal(env *process.Env) (width int, color bool) {
	f, ok := env.Stdout.(*os.File)
	if !ok {
		return 0, false
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0, false
	}
	return width, env.Setting(env.Getenv("NO_COLOR"), "CLI_NO_COLOR") == "" && env.Getenv("TERM") != "dumb"
}

// Lines prints lines, with their styles only on a terminal.
func (p *Printer) Lines(lines ...Line) error {
	for _, l := range lines {
		text := SingleLine(l.Text)
		if p.color && l.Style != Plain {
			text = fmt.Sprintf("\x1b[%dm%s\x1b[0m", l.Style, text)
		}
		if _, err := fmt.Fprintln(p.out, text); err != nil {
			return err
		}
	}
	return nil
}

const (
	columnGap      = 2
	minColumnWidth = 12 // a narrower column is not worth reading
)

// FitTable returns a heading and one line per row. If width is not 0, it shortens wide columns and
// omits the last columns until the lines fit. The first column identifies a row and stays complete.
func FitTable(width int, heads []string, rows [][]string) []Line {
	return FitColumns(width, 1, heads, rows)
}

// FitColumns is FitTable for a table whose first columns all stay complete.
func FitColumns(width, complete int, heads []string, rows [][]string) []Line {
	all := append([][]string{heads}, rows...)
	widths := make([]int, len(heads))
	for _, row := range all {
		for i, cell := range row {
			widths[i] = max(widths[i], uniseg.StringWidth(SingleLine(cell)))
		}
	}
	if width > 0 {
		widths = fitWidths(widths, width, complete)
	}
	lines := make([]Line, len(all))
	for n, row := range all {
		var b strings.Builder
		for i, w := range widths {
			cell := truncate(SingleLine(row[i]), w)
			b.WriteString(cell + strings.Repeat(" ", max(0, w-uniseg.StringWidth(cell))+columnGap))
		}
		lines[n].Text = strings.TrimRight(b.String(), " ")
	}
	lines[0].Style = Bold
	return lines
}

// fitWidths returns the widths of as many columns as fit.
func fitWidths(wanted []int, width, complete int) []int {
	for ; len(wanted) > complete; wanted = wanted[:len(wanted)-1] {
		for limit := width; limit >= minColumnWidth; limit-- {
			widths, total := slices.Clone(wanted), wanted[0]
			for i := 1; i < len(widths); i++ {
				if i >= complete {
					widths[i] = min(widths[i], limit)
				}
				total += columnGap + widths[i]
			}
			if total <= width {
				return widths
			}
		}
	}
	return wanted
}

// Truncate returns text as a SingleLine of at most width cells. A width of 0 leaves it unchanged.
func Truncate(text string, width int) string {
	if width == 0 {
		return text
	}
	return truncate(SingleLine(text), width)
}

// truncate shortens text to width cells of a terminal, and marks the cut.
func truncate(text string, width int) string {
	if uniseg.StringWidth(text) <= width {
		return text
	}
	end := 0
	for g := uniseg.NewGraphemes(text); g.Next() && g.Width() < width; width -= g.Width() {
		_, end = g.Positions()
	}
	return text[:end] + "…"
}

// Record prints one JSON object of a stream: as a line of JSON, as a YAML document, or the selected
// field on a line. It skips a record without that field.
func (p *Printer) Record(data []byte) error {
	var fields map[string]any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(&fields); err != nil {
		return fmt.Errorf("decoding the response: %w", err)
	}
	var v any = fields
	if p.Field != "" {
		v = fields[p.Field]
	}
	switch {
	case v == nil:
		return nil
	case p.format == "json":
		line, err := json.Marshal(v)
		if err != nil {
			return err
		}
		return p.writeEncoded(string(line) + "\n")
	case p.format == "yaml":
		return errors.Join(p.Lines(Line{Text: "---"}), p.Encode(v))
	}
	return p.Lines(Line{Text: Text(v)})
}
