// Package unicode15 treats text as Unicode 15 and Go 1.26 do, whichever release of Go compiles it.
//
// Contract: no result ever changes. The tables of package unicode follow the toolchain, so replicas
// of two releases, or a replay, would otherwise select different tokens for one log entry. The
// package calls the standard library and takes back the later changes, which table.go lists.
package unicode15

import (
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

func isAdded(r rune) bool {
	if r < added[0][0] {
		return false
	}
	i := sort.Search(len(added), func(i int) bool { return r <= added[i][1] })
	return i < len(added) && added[i][0] <= r
}

// hadNoCase reports whether r has no other letter case in Unicode 15, whatever package unicode says.
func hadNoCase(r rune) bool { return r >= paired[0] && (isAdded(r) || slices.Contains(paired, r)) }

// LowerRune replaces unicode.ToLower.
func LowerRune(r rune) rune {
	switch {
	case 'A' <= r && r <= 'Z':
		return r + 'a' - 'A'
	case r < utf8.RuneSelf || hadNoCase(r):
		return r
	}
	return unicode.ToLower(r)
}

// ToLower replaces strings.ToLower.
func ToLower(s string) string {
	lower := strings.ToLower(s)
	if lower == s {
		return s
	}
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return strings.Map(LowerRune, s)
		}
	}
	return lower
}

// Fold returns the lower case of the upper case of s, so that ſ and s have the same result.
func Fold(s string) string {
	return strings.Map(func(r rune) rune {
		if hadNoCase(r) {
			return r
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, s)
}

// EqualFold replaces strings.EqualFold.
func EqualFold(a, b string) bool {
	return strings.EqualFold(a, b) && slices.EqualFunc([]rune(a), []rune(b), func(x, y rune) bool {
		return x == y || !hadNoCase(x)
	})
}

// EscapeAdded takes a result of strconv.Quote or %q, and escapes the characters that Unicode 15 lacks.
func EscapeAdded(quoted string) string {
	var b strings.Builder
	for _, r := range quoted {
		if isAdded(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
