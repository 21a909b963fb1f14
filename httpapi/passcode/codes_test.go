package passcode

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/mfa"
)

func TestFromHeader(t *testing.T) {
	for lines, want := range map[string]Codes{
		"a:012345":          {"a": "012345"},
		"a:passcode=1\nb:2": {"a": "1", "b": "2"},
		"a:1, b:2":          {"a": "1", "b": "2"},
		"push":              {},
		"a:1\na:2":          nil,
		":1":                nil,
		"":                  nil,
	} {
		got, err := FromHeader(http.Header{Header: strings.Split(lines, "\n")})
		if (err != nil) != (want == nil) || !maps.Equal(got, want) {
			t.Errorf("%q: got %v, %v, want %v", lines, got, err, want)
		}
	}
}

func FuzzFromHeader(f *testing.F) {
	f.Add("a:passcode=1, b:2,c")
	f.Fuzz(func(t *testing.T, line string) {
		codes, _ := FromHeader(http.Header{Header: {line}})
		for method, code := range codes {
			if method == "" || code == "" || !strings.Contains(line, method+":") || len(codes) > mfa.MaxMethods {
				t.Errorf("%q gives %q for the method %q, among %d", line, code, method, len(codes))
			}
		}
	})
}
