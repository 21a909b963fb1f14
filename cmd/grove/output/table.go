package output

import (
	"encoding/json"
	"fmt"
	"io"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Row is one line of a two-column table.
type Row struct {
	Key   string
	Value any
}

// WriteTable writes a table like Vault's CLI: headings are underlined, empty cells read "n/a", and
// lines have no trailing spaces. Each row is one line.
func WriteTable(w io.Writer, heads []string, rows [][]string) error {
	under := make([]string, len(heads))
	widths := make([]int, len(heads))
	for i, h := range heads {
		under[i] = strings.Repeat("-", len(h))
	}
	all := append([][]string{heads, under}, rows...)
	for _, r := range all {
		for i := range r {
			if r[i] = SingleLine(strings.TrimSpace(r[i])); r[i] == "" {
				r[i] = "n/a"
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(r[i]))
		}
	}
	for _, r := range all {
		line := ""
		for i, cell := range r {
			line += cell
			if i < len(r)-1 {
				line += strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell)+4)
			}
		}
		if _, err := fmt.Fprintln(w, line); err != nil {
			return err
		}
	}
	return nil
}

// Text formats a decoded JSON value like Vault's CLI, which uses %v.
func Text(v any) string {
	switch v := v.(type) {
	case nil:
		return "<nil>"
	case []any:
		parts := make([]string, len(v))
		for i, e := range v {
			parts[i] = Text(e)
		}
		return "[" + strings.Join(parts, " ") + "]"
	case map[string]any:
		var parts []string
		for k, e := range v {
			parts = append(parts, k+":"+Text(e))
		}
		sort.Strings(parts)
		return "map[" + strings.Join(parts, " ") + "]"
	}
	return fmt.Sprint(v)
}

// Pairs formats an object as sorted key=value pairs. It quotes values with spaces and omits nulls.
func Pairs(v any) string {
	object, _ := v.(map[string]any)
	var parts []string
	for k, e := range object {
		text := Text(e)
		if strings.ContainsFunc(text, unicode.IsSpace) {
			text = strconv.Quote(text)
		}
		if e != nil {
			parts = append(parts, k+"="+text)
		}
	}
	sort.Strings(parts)
	return strings.Join(parts, " ")
}

// quotedList formats a list with each element quoted.
func quotedList(v any) string {
	list, _ := v.([]any)
	parts := make([]string, len(list))
	for i, e := range list {
		parts[i] = fmt.Sprintf("%q", Text(e))
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// formatSeconds formats a number of seconds as a duration without zero units: 1h, 1h1s.
func formatSeconds(v any) any {
	n, ok := v.(json.Number)
	if !ok {
		return v
	}
	s, err := n.Int64()
	if err != nil {
		return v
	}
	d := (time.Duration(s) * time.Second).String()
	if strings.HasSuffix(d, "m0s") {
		d = strings.TrimSuffix(d, "0s")
	}
	return strings.Replace(d, "h0m", "h", 1)
}

// isDuration reports whether a field of that name is a number of seconds.
func isDuration(key string) bool {
	for _, name := range []string{"period", "ttl", "duration"} {
		if key == name || strings.HasSuffix(key, "_"+name) {
			return true
		}
	}
	return key == "lease_max" || key == "ttl_max"
}
