package filter

import (
	"strings"
	"testing"
)

func TestMistypedFilterIsNoPlainText(t *testing.T) {
	for input, want := range map[string]bool{
		"acme": true, " Acme Corp ": true, "amy@example.com": true, "o'brien": true, "größe": true, "owner": true,
		`"research and development"`: true, "auth/ci": true,
		"": false, " ": false, `meta.team = "a"`: false, "meta.team a": false, "meta.team": false, "team=a": false,
		"role admin": false, "prod in polices": false, "expires IS empty": false, `"acme`: false, "(acme": false,
		"name contains ci": false, "not acme": false, "a or b": false, "path ~ ci": false, `"a" "b"`: false,
	} {
		if got := IsPlainText(input); got != want {
			t.Errorf("IsPlainText(%q) = %v, want %v", input, got, want)
		}
	}
}

func TestTextsThatLookLikeTokensAreRefused(t *testing.T) {
	for text, refused := range map[string]bool{
		"hvs.abcd": true, "my key hvb.AAAAAQ": true, "s.fSFDDbwrfN8BL0mbLMd8Evxl": true, "acme_live_xbcdefghijklmnop7rstuvwx": true,
		"0f8fad5b-d9cb-469f-a165-70867728950e": true, strings.Repeat("q", 32): true, "abcde1ghijklmnopqrst": true,
		"acme": false, "fSFDDbwr": false, "internationalization": false, "Internationalization": false,
		"payments-production-eu-west-1": false, "acme_live_": false,
	} {
		_, err := ParseText(text)
		if got := err == ErrSecretText; got != refused {
			t.Errorf("%q: got the error %v, want a refusal: %v", text, err, refused)
		}
	}
}

func FuzzParseText(f *testing.F) {
	for _, seed := range []string{"acme", `"a b"`, "a b c d e f g h", "a b c d e f g h i", "İß\xff", `" "`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input string) {
		if parsed, err := Parse(input); IsPlainText(input) && err == nil && !parsed.Empty() {
			t.Errorf("the filter %q counts as a plain text", input)
		}
		if text, _ := ParseText(input); text != nil && text.In(input) != text.All() {
			t.Errorf("%q contains the words %b, want %b", input, text.In(input), text.All())
		}
	})
}
