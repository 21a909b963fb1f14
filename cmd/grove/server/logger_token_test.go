package server

import (
	"strings"
	"testing"
)

func TestTheLogHasNoToken(t *testing.T) {
	const id = "hvs.0123456789abcdefghijklmn"
	for _, format := range []string{"standard", "json"} {
		var out strings.Builder
		log, err := newLogger(&out, "", format)
		if err != nil {
			t.Fatal(err)
		}
		if log.Error("request failed", "path", "secret/"+id); !strings.Contains(out.String(), "secret/(token)") {
			t.Errorf("%s: got %q, want the path without its token", format, out.String())
		}
	}
}
