package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestJSONErrorsNameFileAndLine(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "body.json")
	f := newFakeServer(t, respondWith(204, ""))
	for text, want := range map[string]string{
		"{\n  \"a\": 1,\n}":             "body.json:3:1: not a JSON object: invalid character '}'",
		"{\r\n  \"é\": 1 \"b\": 2\r\n}": "body.json:2:10: ",
		"{\n  \"a\": 1\n":               "body.json:2:9: not a JSON object: the text ends",
		"{\"a\": 1}\n{\"b\": 2}":        "body.json:2:1: not a JSON object: there is text after",
		"\n[1]":                         "body.json:2:1: not a JSON object: want an opening brace",
		"":                              "body.json:1:1: not a JSON object: the text is empty",
	} {
		cmdtest.WriteFile(t, file, text)
		if r := runAt(t, f.URL, "write", "a", "@"+file); r.code != 1 || !strings.Contains(r.errOut, want) {
			t.Errorf("%q: %+v, want %q", text, r, want)
		}
	}
}

func TestIntegerFlags(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(204, ""))
	runAt(t, f.URL, "token", "create", "-use-limit=1e3")
	if last, _ := f.requests(); !strings.Contains(last.body, `"num_uses":1000`) {
		t.Errorf("sent %s, want 1000 uses", last.body)
	}
	if r := runAt(t, f.URL, "token", "create", "-use-limit=1.5"); r.code != 1 || !strings.Contains(r.errOut, "want a whole number") {
		t.Errorf("a fraction: %+v", r)
	}
}

func TestMissingFileWithATilde(t *testing.T) {
	t.Parallel()
	if r := runCLI(t.Context(), nil, "", "server", "-config=~/grove.hcl"); r.code != 1 || !strings.Contains(r.errOut, "expands neither ~") {
		t.Errorf("got %+v, want a hint about ~", r)
	}
}
