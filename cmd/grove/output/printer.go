// Package output prints API responses as tables, JSON or YAML, in the layouts of Vault's CLI.
package output

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// Printer prints responses in the selected format.
type Printer struct {
	out, err io.Writer
	format   string // table, json or yaml
	Field    string // if set, only this field is printed
	terminal bool   // out is a terminal
	Width    int    // of that terminal; 0: unlimited
	color    bool
	advised  []string // the last warnings
}

// NewPrinter returns a printer for the values of the flags -format and -field.
func NewPrinter(env *process.Env, format, field string) (*Printer, error) {
	p := &Printer{
		out: env.Stdout, err: env.Stderr, terminal: env.StdoutIsTerminal,
		format: strings.ToLower(env.Setting(format, "FORMAT")), Field: field,
	}
	p.Width, p.color = measureTerminal(env)
	switch p.format {
	case "":
		p.format = "table"
	case "yml":
		p.format = "yaml"
	case "table", "json", "yaml":
	default:
		return nil, fmt.Errorf("format %q: table, json and yaml are allowed", p.format)
	}
	return p, nil
}

// IsTable reports whether the format is table, as opposed to JSON or YAML.
func (p *Printer) IsTable() bool { return p.format == "table" }

// ForHumans reports whether the output may contain messages and free layouts: the format is table
// and no single field is selected.
func (p *Printer) ForHumans() bool { return p.IsTable() && p.Field == "" }

// Response prints a complete response as JSON or YAML, or its content as a table.
func (p *Printer) Response(a *client.Response) error {
	switch {
	case p.Field != "":
		return p.FieldValue(fieldOf(a, p.Field))
	case p.format == "json":
		return p.IndentedJSON(a.Body)
	case p.format == "yaml":
		return p.Encode(a.Fields)
	}
	return p.rows(responseRows(a))
}

// Object prints whole as JSON or YAML, or rows as a table.
func (p *Printer) Object(whole map[string]any, rows []Row) error {
	if p.Field != "" {
		return p.FieldValue(whole[p.Field])
	}
	if p.format != "table" {
		return p.Encode(whole)
	}
	return p.rows(rows)
}

// rows prints two columns, or nothing when there are no rows.
func (p *Printer) rows(rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	cells := make([][]string, len(rows))
	for i, r := range rows {
		cells[i] = []string{r.Key, Text(r.Value)}
	}
	return WriteTable(p.out, []string{"Key", "Value"}, cells)
}

// List prints a list of strings. The table is sorted if head is set.
func (p *Printer) List(keys any, head string) error {
	if p.format != "table" {
		return p.Encode(keys)
	}
	list, _ := keys.([]any)
	lines := make([]string, len(list))
	for i, k := range list {
		lines[i] = SingleLine(Text(k))
	}
	if head != "" {
		sort.Strings(lines)
		lines = append([]string{head, strings.Repeat("-", len(head))}, lines...)
	}
	for _, l := range lines {
		if _, err := fmt.Fprintln(p.out, l); err != nil {
			return err
		}
	}
	return nil
}

// Warnings prints a response's warnings to standard error. JSON and YAML output already include
// them, unless a single field is printed.
func (p *Printer) Warnings(raw map[string]any) error {
	ws, _ := raw["warnings"].([]any)
	if !p.IsTable() && p.Field == "" {
		return nil
	}
	var texts []string
	for _, w := range ws {
		texts = append(texts, Text(w))
	}
	return p.Advice(texts)
}

// Advice prints warnings to standard error, in every format. It does not repeat those of its last call,
// because the requests of one command may each get the same.
func (p *Printer) Advice(warnings []string) error {
	if len(warnings) == 0 || slices.Equal(warnings, p.advised) {
		return nil
	}
	p.advised = warnings
	text := "WARNING! The following warnings were returned from the server:\n\n"
	for _, w := range warnings {
		text += fmt.Sprintf("  * %s\n\n", SingleLine(w))
	}
	_, err := io.WriteString(p.err, text)
	return err
}

// FieldValue prints the value of the selected field. It escapes control characters and adds a
// newline only on a terminal, so scripts get the exact value.
func (p *Printer) FieldValue(v any) error {
	if v == nil {
		return fmt.Errorf("field %q is not in the response", p.Field)
	}
	if p.format != "table" {
		return p.Encode(v)
	}
	text := Text(v)
	if p.terminal && text != "" {
		text = EscapeControls(text) + "\n"
	}
	_, err := io.WriteString(p.out, text)
	return err
}

// IndentedJSON prints a JSON body and preserves its key order.
func (p *Printer) IndentedJSON(body []byte) error {
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	var b bytes.Buffer
	if err := json.Indent(&b, bytes.TrimSpace(body), "", "  "); err != nil {
		return fmt.Errorf("formatting the response: %w", err)
	}
	b.WriteByte('\n')
	return p.writeEncoded(b.String())
}

// Encode prints v as YAML if that is the format, and otherwise as JSON.
func (p *Printer) Encode(v any) error {
	var text strings.Builder
	var err error
	if p.format == "yaml" {
		e := yaml.NewEncoder(&text)
		e.SetIndent(2)
		err = errors.Join(e.Encode(convertNumbers(v)), e.Close())
	} else {
		e := json.NewEncoder(&text)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		err = e.Encode(v)
	}
	if err != nil {
		return err
	}
	return p.writeEncoded(text.String())
}

// convertNumbers replaces json.Number values, which YAML would print as strings.
func convertNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		return &yaml.Node{Kind: yaml.ScalarNode, Value: v.String()} // a float64 would lose digits
	case map[string]any:
		out := make(map[string]any, len(v))
		for k, e := range v {
			out[k] = convertNumbers(e)
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, e := range v {
			out[i] = convertNumbers(e)
		}
		return out
	}
	return v
}
