package unicode15

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode"
)

func TestTablesFitTheToolchain(t *testing.T) {
	if unicode.Version != "17.0.0" {
		t.Fatalf("got Unicode %s, want 17.0.0: add its changes to table.go, and look for changes in regexp/syntax",
			unicode.Version)
	}
}

// The checksums are those of the standard library of Go 1.26.
func TestEveryCharacterIsTreatedAsInUnicode15(t *testing.T) {
	var all strings.Builder
	for r := range rune(0x40000) { // no later plane has changed
		all.WriteRune(r)
	}
	for _, tt := range []struct{ name, text, want string }{
		{"ToLower", ToLower(all.String()), "3a238d5a"},
		{"Fold", Fold(all.String()), "b04971b0"},
		{"EscapeAdded", EscapeAdded(strconv.Quote(all.String())), "a9bb6e80"},
	} {
		if got := fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(tt.text))); got != tt.want {
			t.Errorf("%s: got the checksum %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestEqualFoldIgnoresLaterPairs(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"Äſɤ", "äSɤ"}: true, {"ɤ", "\ua7cb"}: false, {"\u0390", "\u1fd3"}: false, {"a", "ab"}: false,
	} {
		if got := EqualFold(pair[0], pair[1]); got != want {
			t.Errorf("%+q: got %t, want %t", pair, got, want)
		}
	}
}

func TestPatternMatchesAsInUnicode15(t *testing.T) {
	for _, tt := range []struct{ pattern, matches, misses string }{
		{`\pL`, "ä", "\ua7cb"},
		{`\p{Cn}`, "\ua7cb", "ä"},
		{`\p{Ll}`, "\u0295", "A"},
		{`[^]\pL]`, "\ua7cb", "]"},
		{`[\p{Greek}\x{a7cb}]`, "\ua7cb", "\ua7cc"},
		{`(?i)\p{Lu}`, "a", "ɤ"},
		{`(?i)aɤ+`, "Aɤɤ", "A\ua7cb"},
		{`(?i)\633`, "\u019b", "\ua7dc"},
		{`(?i)\Q[ɤ\E+`, "[ɤɤ", "[\ua7cb"},
		{`(?i)[kα-ω\x{390}]`, "\u212a", "\u1fd3"},
		{`((?i)a)[b\p{Han}]`, "Ab", "AB"},
	} {
		pinned, err := Pattern(tt.pattern, false)
		if err != nil {
			t.Fatalf("%s: %v", tt.pattern, err)
		}
		re := regexp.MustCompile("^" + pinned + "$")
		if !re.MatchString(tt.matches) || re.MatchString(tt.misses) {
			t.Errorf("%s: got %t for %+q and %t for %+q, want true and false",
				tt.pattern, re.MatchString(tt.matches), tt.matches, re.MatchString(tt.misses), tt.misses)
		}
	}
}
