package form

import (
	"maps"
	"strings"
	"testing"
)

func FuzzPairsSurviveTheForm(f *testing.F) {
	for _, pair := range [][2]string{{"team", "a"}, {"a=b", "c"}, {"k", "two\nlines=2"}, {"{", " padded "}, {"k", ""}, {"k", "a\rb"}} {
		f.Add(pair[0], pair[1])
	}
	f.Fuzz(func(t *testing.T, key, value string) {
		want := map[string]string{strings.ToValidUTF8(key, "?"): strings.ToValidUTF8(value, "?"), "other": "x=y"}
		posted := strings.NewReplacer("\r", "\r\n", "\n", "\r\n").Replace(formatPairs(want)) // as a browser does
		if got, problem := parsePairs(posted); problem != "" || !maps.Equal(got, want) {
			t.Errorf("got %q, %v, want %q", got, problem, want)
		}
	})
}

func TestMalformedPairsAreRefused(t *testing.T) {
	for _, text := range []string{"team", "=a", `{"a": 1}`, "{"} {
		if got, problem := parsePairs(text); problem == "" {
			t.Errorf("%q: got %q, want an error", text, got)
		}
	}
}
