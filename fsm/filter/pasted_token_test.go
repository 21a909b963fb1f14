package filter

import (
	"errors"
	"testing"

	"github.com/tokengrove/grove/fsm/token"
)

func TestReplaceTokens(t *testing.T) {
	const id, unknown = "hvs.0123456789abcdefghijKLMN", "hvb.0123456789abcdefghij-_MN"
	const imported, commit = "sk_test_0123456789abcdefghijKLMN", `meta.commit == "0123456789abcdef0123456789abcdef01234567"`
	accessorOf := func(pasted token.ID) (token.Accessor, error) {
		if pasted == id || pasted == "custom+id==" || pasted == imported {
			return "A", nil
		}
		return "", errors.New("unknown")
	}
	for text, want := range map[string]string{
		" " + id + "\n": `accessor == "A"`, `"` + id + `"`: `accessor == "A"`, "custom+id==": `accessor == "A"`,
		`ancestor == "` + id + `" or parent==` + id: `ancestor == "A" or parent==A`,
		`role==ci`: `role==ci`, `ttl<1h`: `ttl<1h`, `path contains "hvs."`: `path contains "hvs."`, " ": " ",
		`parent == ` + imported: `parent == A`, commit: commit, `parent == acme_live_0123456789abcdefghijKLMNopqrstuvwxyzAB`: "",
		unknown: "", `accessor == "` + unknown + `" or accessor == ` + id: "",
	} {
		if got, err := ReplaceTokens(text, accessorOf); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, error %v, want %q", text, got, err, want)
		}
	}
}
