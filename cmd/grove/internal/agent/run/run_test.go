package run

import (
	"strings"
	"testing"
)

func TestParseVariablesNamesTheMistake(t *testing.T) {
	for texts, want := range map[string]string{
		"": "want NAME=", "A": "want NAME=", "A=p": "want NAME=", "A=#f": "want NAME=", "A=p#": "want NAME=",
		"=p#f": "only letters", "1A=p#f": "only letters", "A-B=p#f": "only letters", "A\n=p#f": "only letters",
		"BAO_TOKEN=p#f": "the command's token", "A=p#f A=q#g": "twice", "A=p/#f": "slash",
	} {
		if _, err := ParseVariables(strings.Split(texts, " ")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", texts, err, want)
		}
	}
}

func FuzzParseVariables(f *testing.F) {
	f.Add("A=secret/c#/a=b#key")
	f.Fuzz(func(t *testing.T, text string) {
		variables, _ := ParseVariables([]string{text})
		for _, v := range variables {
			if v.Name+"="+v.Path+"#"+v.Field != text || v.Path == "" || v.Field == "" || strings.Contains(v.Field, "#") {
				t.Errorf("got %+v for %q", v, text)
			}
		}
	})
}

func TestRevealsToken(t *testing.T) {
	const long = "s.0123456789abcdefghijklmn"
	for _, c := range []struct {
		name, value, token string
		want               bool
	}{
		{"URL", "https://x/?token=" + long + "&a", long, true},
		{"USER", long, long, true},
		{"COPY", "root\n", "root", true},
		{"HEADER", "Bearer root", "root", true},
		{"PATH", "/opt/dev/bin", "dev", false},
		{"USER", "root", "root", false},
		{"EMPTY", "", "", false},
	} {
		if got := revealsToken(c.name, c.value, c.token); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
