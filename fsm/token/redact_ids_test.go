package token

import (
	"strings"
	"testing"
)

func TestReplaceIDs(t *testing.T) {
	const key, id = "example_0123456789ABCDEFGHIJKLMNOPQRSTUV1e0FAP", "hvs.0123456789abcdefghijklmn"
	body := key[len("example_"):]
	for text, want := range map[string]string{
		key:                                  "<" + key + ">",
		"a/my" + key + "x, " + id + ".":      "a/my<" + key + ">x, <" + id + ">.",
		`\"` + key + `\"`:                    `\"<` + key + `>\"`,
		`\` + key:                            `\example_<` + body + ">",
		"token-example-" + body:              "token-example-<" + body + ">",
		strings.ToLower(key):                 "example_<" + strings.ToLower(body) + ">",
		"hvb.AAAA-BBBB_CCCCDDDDEEEEFFFF":     "<hvb.AAAA-BBBB_CCCCDDDDEEEEFFFF>",
		"hvs.short":                          "hvs.short",
		"commit_" + strings.Repeat("0a", 20): "commit_" + strings.Repeat("0a", 20),
	} {
		if got := ReplaceIDs([]byte(text), func(id ID) string { return "<" + string(id) + ">" }); string(got) != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
