package filter

import (
	"math"
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"strings"
	"testing"
)

// compareWithRegexp fails if the automaton of a pattern disagrees with package regexp.
func compareWithRegexp(t *testing.T, pattern string, texts ...string) {
	t.Helper()
	a, err := compileAutomaton(pattern, syntax.Perl, maxBuildSteps)
	if err != nil {
		return
	}
	parsed, _ := parsePattern(pattern, syntax.Perl)
	re := regexp.MustCompile(parsed.text)
	for _, text := range texts {
		want := re.MatchString(text)
		if got, decided := a.match(text, math.MaxInt); got != want || !decided {
			t.Fatalf("%q on %q: got %t, decided %t, want %t", pattern, text, got, decided, want)
		}
		if got, decided := a.match(text, len(text)/2); decided && got != want {
			t.Fatalf("%q on half of %q: got %t, want %t or no decision", pattern, text, got, want)
		}
	}
}

func TestAutomatonAgreesWithRegexp(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	join := func(most int, parts ...string) (s string) {
		for range random.IntN(most + 1) {
			s += parts[random.IntN(len(parts))]
		}
		return s
	}
	for range 2000 {
		pattern := join(8, "a", "b", "k", "É", ".", "^", "$", `\b`, `\B`, `\z`, `\n`, `\w`, "[^a]", "[a-é]", `[^\s\S]`, `\x{fffd}`,
			"*", "+", "?", "{2}", "{0,3}", "|", "(a|b)", "(a*|^)", "(?i)", "(?m)", "(?s)", "()")
		var texts []string
		for range 30 {
			texts = append(texts, join(6, "a", "a", "b", "A", "\u212a", "é", "É", " ", "\n", "_", "\xff", "\U0010ffff"))
		}
		compareWithRegexp(t, pattern, texts...)
	}
}

func FuzzAutomaton(f *testing.F) {
	f.Add(`^[a-z0-9.]{1,64}@example[.]com$`, "amy@example.com")
	f.Add(`(?im)\bk\pL+$`, "a Kö\nb")
	f.Fuzz(func(t *testing.T, pattern, text string) { compareWithRegexp(t, pattern, text) })
}

// Unicode 16 has added U+A7CB as the capital of ɤ.
func TestConditionsKeepUnicode15(t *testing.T) {
	for _, tc := range []struct {
		dialect      Dialect
		filter, text string
	}{
		{Current, `path == "auth/a/login/ɤ"`, "auth/a/login/\ua7cb"},
		{Current, `path contains "ɤ"`, "auth/a/login/\ua7cb"},
		{Current, `policies matches "ɤ"`, "\ua7cb"},
		{Current, "meta.a matches `\\pL`", "\ua7cb"},
		{Original, "meta.a matches `\\pL|a.{30}b`", "\ua7cb"}, // has no small automaton
	} {
		f, err := tc.dialect.Parse(tc.filter)
		if err != nil {
			t.Fatal(err)
		}
		if f.Conditions()[0].MatchText(tc.text) {
			t.Errorf("%s on %+q: got a match, want none", tc.filter, tc.text)
		}
	}
}

func TestPatternsAreBounded(t *testing.T) {
	for _, tc := range []struct{ field, pattern, wantError string }{
		{"meta.a", `^[a-z0-9.]{1,64}@team-a[.]example$`, ""},
		{"meta.a", `[a-z0-9.]{1,64}@(a|b)[.]example`, ""},
		{"path", `[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`, ""},
		{"display_name", `^\pL+ [а-яё]{2,30}$`, ""},
		{"meta.a", `[\x{100}-\x{1e942}]`, ""},
		{"meta.a", "(?i)[B-\U0001e942]", "ranges of"},
		{"meta.a", `(?s-m:a)(?mi:[\102-\x{1e942}])`, "ranges of"},
		{"meta.a", `(?i)\Q\\E[\n-\x{0001e942}]`, "ranges of"},
		{"policies", `[B-\x{1e942}]`, "ranges of"},
		{"meta.a", strings.Repeat(`\pL`, maxUnicodeClasses+1), "Unicode classes"},
		{"meta.a", "[" + strings.Repeat("a", maxPatternLength) + "]", "at most 1024"},
		{"meta.a", `a.{30}b`, "too complex"},
		{"meta.a", "", "not empty"},
		{"meta.a", `\p{Old_Italic}`, "want a regular expression"},
		{"meta.a", `[\p{^garay}]`, "want a regular expression"},
	} {
		_, err := Parse(tc.field + " matches `" + tc.pattern + "`")
		if (err == nil) != (tc.wantError == "") || err != nil && !strings.Contains(err.Error(), tc.wantError) {
			t.Errorf("%s matches %.50s: error %v, want %q", tc.field, tc.pattern, err, tc.wantError)
		}
	}
}
