package render

import (
	"errors"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
)

// renderWithData evaluates text, whose dot has the keys a, text and null.
func renderWithData(t *testing.T, text, left, right string) (string, error) {
	t.Helper()
	const data = "`" + `{"a": "x", "text": "<no value>", "null": null}` + "`"
	e := &execution{session: &session{Renderer: &Renderer{}}, ctx: t.Context(), template: &config.Template{
		Contents: left + "with parseJSON " + data + right + text + left + "end" + right +
			left + `define "password"` + right + left + ".missing" + right + left + "end" + right,
		LeftDelimiter: left, RightDelimiter: right,
	}}
	content, err := e.execute()
	return string(content), err
}

func TestPrintingAMissingValueFails(t *testing.T) {
	for _, text := range []string{
		`{{ .missing }}`, `{{.null}}`, `{{ index . "missing" }}`, `{{ or .missing .null }}`, `{{ $v := .missing }}{{ $v }}`,
		"{{- .missing\n-}}", `{{ if .null }}{{ else if .a }}{{ .missing }}{{ end }}`, `{{ range . }}{{ . }}{{ end }}`,
		`{{ .missing | printf "%s" }}`, `{{ printf "%v:%v" .a .missing | base64Encode }}`, `{{ print .missing }}`,
		`{{ range $k, $v := . }}{{ $.missing }}{{ end }}`,
		`{{ .missing | println }}`, `{{ .missing | html }}`, `{{ js .missing }}`, `{{ .missing | urlquery }}`,
		`{{ .missing | sprig_toString }}`, `{{ template "password" . }}`, `{{ executeTemplate "password" . | base64Encode }}`,
	} {
		got, err := renderWithData(t, text, "{{", "}}")
		if !errors.Is(err, errInTemplate) || !strings.Contains(err.Error(), errNoValue.Error()) {
			t.Errorf("%s: got %q and %v, want %v", text, got, err, errNoValue)
		}
	}
	if _, err := renderWithData(t, "\n<< .missing >>", "<<", ">>"); err == nil ||
		!strings.Contains(err.Error(), ":2:") || !strings.Contains(err.Error(), ".missing") {
		t.Errorf("got %v, want the line and the key", err)
	}
}

func TestTemplatesThatHandleAMissingValueWork(t *testing.T) {
	for text, want := range map[string]string{
		`{{ if .missing }}{{ .missing }}{{ else }}no{{ end }}`: "no",
		`{{ with .missing }}{{ . }}{{ end }}`:                  "",
		`{{ or .missing "default" }}`:                          "default",
		`{{ .missing | sprig_default "default" }}`:             "default",
		`{{ $v := .missing }}{{ $v = .a }}{{ $v }}`:            "x",
		`{{ range $k, $v := . }}{{ $k }}={{ $v }};{{ end }}`:   "a=x;null=;text=<no value>;",
		`{{ printf "%T" .missing }}`:                           "<nil>",
		`{{ .text }} {{ .text | printf "%s" }} <no value>`:     "<no value> <no value> <no value>",
		`{{ print . | len }} {{ '"' }} {{ -1 }}{{ .a | }}`:     "35 34 -1x",
		"a {{- \"\\\" -}}\" -}} {{/* }} */}}{{ `}}\n` }}":      "a\" -}}}}\n",
	} {
		if got, err := renderWithData(t, text, "{{", "}}"); got != want || err != nil {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
	if got, err := renderWithData(t, "{{ .b }}<<.a>>", "<<", ">>"); got != "{{ .b }}x" || err != nil {
		t.Errorf("got %q and %v with other delimiters, want only their action replaced", got, err)
	}
}
