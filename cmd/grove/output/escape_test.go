package output

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestTextOfUsersStaysText(t *testing.T) {
	t.Parallel()
	const text = "a\x1b[8m\u009b\u202e\u2028\x7f\rb\nforged"
	object := map[string]any{text: text}
	body, _ := json.Marshal(object)
	for name, tt := range map[string]struct {
		format string
		print  func(p *Printer) error
	}{
		"rows":     {"table", func(p *Printer) error { return p.Object(nil, []Row{{text, text}}) }},
		"section":  {"table", func(p *Printer) error { return p.Section("Data", object) }},
		"list":     {"table", func(p *Printer) error { return p.List([]any{text}, "Keys") }},
		"warning":  {"table", func(p *Printer) error { return p.Advice([]string{text}) }},
		"body":     {"json", func(p *Printer) error { return p.IndentedJSON(body) }},
		"record":   {"json", func(p *Printer) error { return p.Record(body) }},
		"json":     {"json", func(p *Printer) error { return p.Encode(object) }},
		"yaml":     {"yaml", func(p *Printer) error { return p.Encode(object) }},
		"document": {"table", func(p *Printer) error { return p.Document(strings.TrimSuffix(text, "forged")) }},
	} {
		var out strings.Builder
		err := tt.print(&Printer{out: &out, err: &out, format: tt.format, terminal: true})
		if got := out.String(); err != nil || got == "" || strings.ContainsAny(got, "\x1b\u009b\u202e\u2028\x7f\r") || strings.Contains(got, "\nforged") {
			t.Errorf("%s: got %q, %v, want no control character and no forged line", name, got, err)
		}
		if decoded := map[string]any{}; tt.format == "json" && (json.Unmarshal([]byte(out.String()), &decoded) != nil || decoded[text] != text) {
			t.Errorf("%s: got %q, want JSON with the same value", name, out.String())
		}
	}
	var out strings.Builder
	p := &Printer{out: &out, format: "table", Field: "f"}
	if p.Document(text) != nil || p.FieldValue(text) != nil || out.String() != text+"\n"+text {
		t.Errorf("into a file: got %q, want the exact bytes", out.String())
	}
}
