package arch

import (
	"os"
	"path/filepath"
	"testing"
)

// A browser ignores the rules around a stray brace, and reports nothing.
func TestStylesheetsHaveBalancedBraces(t *testing.T) {
	names, _ := filepath.Glob("../../httpapi/ui/*/assets/*.css")
	if len(names) == 0 {
		t.Fatal("found no stylesheet")
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		depth := 0
		for i := 0; i < len(text) && depth >= 0; i++ {
			switch text[i] {
			case '{':
				depth++
			case '}':
				depth--
			}
		}
		if depth != 0 {
			t.Errorf("%s: got %d open braces, want 0", name, depth)
		}
	}
}
