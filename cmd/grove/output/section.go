package output

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Section prints an object as a table below a heading, like the kv commands of Vault's CLI. It
// prints nothing for nil.
func (p *Printer) Section(title string, object map[string]any) error {
	if object == nil {
		return nil
	}
	var rows []Row
	longestKey := 0
	for _, key := range slices.Sorted(maps.Keys(object)) {
		value := object[key]
		if isDuration(key) {
			value = formatSeconds(value)
		}
		rows, longestKey = append(rows, Row{key, value}), max(longestKey, len(key))
	}
	if _, err := fmt.Fprintln(p.out, heading(title, longestKey+len("    Value"))); err != nil {
		return err
	}
	return p.rows(rows)
}

// PathSection prints a path below a heading, and an empty line.
func (p *Printer) PathSection(title, path string) error {
	_, err := fmt.Fprintf(p.out, "%s\n%s\n\n", heading(title, len(path)), SingleLine(path))
	return err
}

// heading centers a title between equal signs, in a line of at least the given width.
func heading(title string, width int) string {
	signs := 2
	if missing := width - len(title) - 2; missing > 0 {
		signs = (missing + 1) / 2
	}
	return strings.Repeat("=", signs) + " " + title + " " + strings.Repeat("=", signs)
}
