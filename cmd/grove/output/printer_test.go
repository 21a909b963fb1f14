package output

import (
	"strings"
	"testing"
)

func TestWarningsAccompanyASingleField(t *testing.T) {
	for _, format := range []string{"table", "json", "yaml"} {
		var stderr strings.Builder
		p := &Printer{err: &stderr, format: format, Field: "token"}
		if err := p.Warnings(map[string]any{"warnings": []any{"TTL capped"}}); err != nil || !strings.Contains(stderr.String(), "TTL capped") {
			t.Errorf("%s: got %q, %v, want the warning", format, stderr.String(), err)
		}
	}
}
