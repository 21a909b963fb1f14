package plugin

import (
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/catalog"
)

func TestManualAndAdviceHaveABlockForEachPublishedPlugin(t *testing.T) {
	manual, err := os.ReadFile("../../docs/plugins.md")
	if err != nil {
		t.Fatal(err)
	}
	for release := range published {
		typ, name, _ := strings.Cut(strings.Replace(release, "secrets-", "secret-", 1), "-")
		if typ == "database" {
			name += "-database-plugin"
		}
		advice := RegistrationAdvice(catalog.Type(typ), name)
		start, end := strings.Index(advice, `plugin "`), strings.Index(advice, "}")
		if start < 0 || Source(catalog.Type(typ), name) == "" {
			t.Errorf("%s: got %q, want a block and a source", release, advice)
		} else if block := advice[start:end]; !strings.Contains(string(manual), block) {
			t.Errorf("the manual lacks the block\n%s}", block)
		}
	}
}
