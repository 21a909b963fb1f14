package config

import (
	"strings"
	"testing"
)

func TestMistakesOfEditorsAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"# c\rpid_file = “a”":          "2:12: the typographic quote",
		"{\n\"pid_file\":\u00a0\"a\"}": "2:12: the no-break space",
		"{}\n\"listener\": {}}":        "2:1: the text after the closing brace",
	} {
		if _, err := load(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestTextAfterJSONIsIgnoredWithAWarning(t *testing.T) {
	c, err := load(t, "// c\n"+`{"listener": {"tcp": {"tls_disable": true}}, "cache": {}}`+"\nEOF\n")
	if err != nil || len(c.Warnings) == 0 || !strings.Contains(c.Warnings[0], "agent:3:1: the text after") {
		t.Errorf("got %+v, %v, want a warning about line 3", c, err)
	}
}
