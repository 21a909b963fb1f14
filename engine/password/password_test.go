package password

import (
	"crypto/rand"
	"strings"
	"testing"
	"unicode/utf8"
)

const strong = `
length = 20
rule "charset" {
  charset = "abcdefghij"
  min-chars = 1
}
rule "charset" {
  charset = "0123456789"
  min-chars = 17
}
rule "charset" { charset = "!é" min-chars = 2 }
`

// count returns how many characters of s are in charset.
func count(s, charset string) (n int) {
	for _, r := range s {
		if strings.ContainsRune(charset, r) {
			n++
		}
	}
	return n
}

func TestGenerate(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"HCL":  strong,
		"JSON": `{"length": 20, "rule": [{"charset": {"charset": "abcdefghij", "min-chars": 1}}, {"charset": {"charset": "0123456789", "min-chars": 17}}, {"charset": {"charset": "!é", "min-chars": 2}}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, err := Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			seen := map[string]bool{}
			for range 200 {
				s, err := p.Generate(rand.Reader)
				if err != nil {
					t.Fatal(err)
				}
				if utf8.RuneCountInString(s) != 20 || count(s, "abcdefghij") != 1 || count(s, "0123456789") != 17 || count(s, "!é") != 2 || seen[s] {
					t.Fatalf("got %q, want a new password of 20 characters that satisfies the rules", s)
				}
				seen[s] = true
			}
		})
	}
}

// Characters are drawn uniformly and shuffled. Repeating a character in a set adds no weight.
func TestUniform(t *testing.T) {
	t.Parallel()
	p, err := Parse(`length = 4 rule "charset" { charset = "aaab" min-chars = 2 } rule "charset" { charset = "bcd" }`)
	if err != nil {
		t.Fatal(err)
	}
	const rounds = 8000
	first := map[byte]int{}
	for range rounds {
		s, err := p.Generate(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		first[s[0]]++
	}
	// Half of the characters are drawn from ab, half from abcd.
	for char, share := range map[byte]float64{'a': 0.375, 'b': 0.375, 'c': 0.125, 'd': 0.125} {
		if got := float64(first[char]) / rounds; got < share-0.04 || got > share+0.04 {
			t.Errorf("%c is first in %.3f of all passwords, want %.3f", char, got, share)
		}
	}
}

func TestRefused(t *testing.T) {
	t.Parallel()
	for want, text := range map[string]string{
		"unable to decode":                   `length = {`,
		"between 4 and 100":                  `length = 3 rule "charset" { charset = "a" }`,
		"length is 101":                      `length = 101 rule "charset" { charset = "a" }`,
		"length is 0":                        `rule "charset" { charset = "a" }`,
		"no charset specified":               `length = 20`,
		"rule 1: no charset":                 `length = 20 rule "charset" { min-chars = 1 }`,
		"require at least 21 characters":     `length = 20 rule "charset" { charset = "a" min-chars = 11 } rule "charset" { charset = "b" min-chars = 10 }`,
		"min-chars is 9000000000000000000":   `length = 20 rule "charset" { charset = "a" min-chars = 9000000000000000000 }`,
		`unknown type "regex"`:               `length = 20 rule "regex" { charset = "a" }`,
		`unknown key "min_chars"`:            `length = 20 rule "charset" { charset = "a" min_chars = 1 }`,
		`unknown key "lenght"`:               `lenght = 20 rule "charset" { charset = "a" }`,
		"non-printable":                      `length = 20 rule "charset" { charset = "a\n" }`,
		"at most 16384 of valid UTF-8":       strings.Repeat(" ", maxText+1),
		"1 bytes, at most 16384 of valid UT": "\xff",
	} {
		if p, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %+v, %v, want an error with %q", text, p, err, want)
		}
	}
}

// FuzzParse checks that Parse never panics and that every accepted policy can generate a password.
func FuzzParse(f *testing.F) {
	f.Add(strong)
	f.Add(`{"length": 20, "rule": {"charset": {"charset": "a"}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := Parse(text)
		if err != nil {
			return
		}
		if s, err := p.Generate(rand.Reader); err != nil || utf8.RuneCountInString(s) != p.length {
			t.Errorf("%q gives %q, %v", text, s, err)
		}
	})
}

func TestADraftMayHaveAnyLineEnds(t *testing.T) {
	const text = "length = 8\n# note\rrule \"charset\" { charset = \"abcdef\" }\r\n"
	if p, err := ParseDraft(text); err != nil || p.Text != strings.Replace(text, "\r", "\n", 1) {
		t.Errorf("got %+v, %v, want the policy with LF after its comment", p, err)
	}
}
