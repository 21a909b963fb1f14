package acl

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// diagnosed lists policies with the start of each diagnostic, as "line:column+length message".
var diagnosed = []struct {
	name, text string
	want       []string
}{
	{"valid", `path "a" { capabilities = ["read"] }`, nil},
	{"capability", "path \"ä\" { capabilities = [\"read\", \"raed\"] }", []string{`1:36+6 path "ä": invalid capability "raed"`}},
	{"each stanza", "path \"a/+*\" { policy = \"read\" }\r\npath \"b\" {\r\n  caps = []\r\n}", []string{`1:6+6 path "a/+*"`, `3:3+4 invalid key "caps"`}},
	{"top-level key", "\npaht \"a\" {}", []string{`2:1+4 invalid key "paht"`}},
	{"not a list", "path \"a\" {\n capabilities = \"read\"\n}", []string{`2:2+12 path "a": this has to be a list`}},
	{"duration", "path \"a\" {\n min_wrapping_ttl = \"x\"\n}", []string{"2:2+16 error parsing min_wrapping_ttl"}},
	{"two keys", "\npath \"a\" {\n min_wrapping_ttl = 2\n max_wrapping_ttl = 1\n}", []string{"2:6+3 max_wrapping_ttl cannot"}},
	{"repeated key", "path \"a\" {\n policy = \"read\"\n policy = \"read\"\n}", []string{"3:2+1 The argument"}},
	{"deny with an unknown selector", "\npath \"{{a}}\" { policy = \"deny\" }", []string{`2:6+7 path "{{a}}" denies every value`}},
	{"missing comma", "path \"a\" {\n capabilities = [\"read\" \"list\"]\n}", []string{"2:25+1 error parsing list"}},
	{"missing brace", "path \"a\" {\n policy = \"read\"\n\n", []string{"2:16+1 object expected closing }"}},
	{"second factor", `path "a" { policy = "read" mfa_methods = ["m"] }`, []string{`1:6+3 path "a": Grove cannot enforce mfa_methods`}},
	{"expiration", "path \"a\" {\n expiration = \"soon\"\n}", []string{`2:2+10 path "a": invalid expiration time "soon"`}},
	{"two expirations", "path \"a\" {\n expiration = \"1\"\n expiration = \"2\"\n}", []string{"3:2+1 The argument"}},
	{"warning", `path "v1/a" {}`, []string{`1:6+6 path "v1/a" never matches`}},
	{"JSON", "{\"path\": {\n\"a\": {\"capabilities\": [\"read\"]},\n\"b\": {\"capabilities\": [\"a\"]}}}", []string{`3:24+3 path "b"`}},
	{"CR", "# c\rpaht \"a\" {}\r", []string{`2:1+4 invalid key "paht"`}},
	{"typographic quote in JSON", "{\r“path”: {}}", []string{"2:1+1 the typographic quote"}},
	{"joined strings", "path \"a\" {\n required_parameters = [\"a”, “b\"]\n}", []string{"2:27+1 the typographic quote"}},
	{"Latin-1", "\n# \xe9", []string{"2:3+1 this is not UTF-8"}},
	{"JSON syntax", "{\"path\": {\n\"a\": x}}", []string{"2:6+1 invalid character 'x'"}},
}

func TestDiagnose(t *testing.T) {
	for _, tc := range diagnosed {
		var got []string
		for _, d := range Diagnose(nil, tc.text) {
			got = append(got, fmt.Sprintf("%d:%d+%d %s", d.Line, d.Column, d.Length, d.Message))
		}
		if !slices.EqualFunc(got, tc.want, strings.HasPrefix) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func isUnchecked(all []Diagnostic) bool {
	return len(all) == 1 && all[0].Warning && strings.Contains(all[0].Message, "too complex")
}

// repeatedPath returns a policy with n stanzas for one path of 8 KiB, followed by the stanza last.
func repeatedPath(n int, last string) string {
	return `{"path":{"{{x}}` + strings.Repeat("a", 8<<10) + `":{` + strings.Repeat(`"a":{"mfa_methods":[]},`, n) + `"a":` + last + `}}}`
}

func TestDiagnoseSkipsCostlyTexts(t *testing.T) {
	for name, text := range map[string]string{
		"repeated path":  repeatedPath(500, "{}"),
		"long parameter": `path "a" { allowed_parameters { ` + strings.Repeat("a", 8<<10) + ` = [` + strings.Repeat("1,", 2000) + `] } }`,
		"chain of keys":  `path "a" { min_wrapping_ttl ` + strings.Repeat("abcdefgh ", 2000) + `{} }`,
		"wide block":     `path "a" { allowed_parameters { ` + strings.Repeat("a b {} ", 3000) + `} }`,
	} {
		if got := Diagnose(nil, text); !isUnchecked(got) {
			t.Errorf("%s: got %d diagnostics, want the text to be skipped", name, len(got))
		}
	}
}

func TestParseRefusesRulesThatFitNoLogEntry(t *testing.T) {
	if testing.Short() {
		t.Skip("scans 64 MiB")
	}
	if _, err := Parse("", repeatedPath(8<<10, "{}")); !strings.Contains(fmt.Sprint(err), "paths of all rules") {
		t.Errorf("got %.200v, want an error about the size of the paths", err)
	}
}

func TestMessagesAreBounded(t *testing.T) {
	text := repeatedPath(110, "{}")
	warnings, err := Review(nil, &mustParse(t, text)[0])
	if size := len(fmt.Sprint(warnings, Diagnose(nil, text))); err != nil || len(warnings) != 101 || size > 64<<10 {
		t.Errorf("got %d warnings, %d bytes and %v, want 101 short warnings", len(warnings), size, err)
	}
	text = repeatedPath(110, `{"policy":"deny"}`)
	if _, err := Review(nil, &mustParse(t, text)[0]); err == nil {
		t.Error("got no error for a deny on an inactive template after many warnings")
	}
}

// FuzzDiagnose: Diagnose reports an error exactly for the texts that cannot be saved.
func FuzzDiagnose(f *testing.F) {
	for _, tc := range diagnosed {
		f.Add(tc.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParseDraft("", text)
		if err == nil {
			Activate(&p, false)
			if _, err = Review(nil, &p); err == nil {
				err = CheckRestrictions(&p)
			}
		}
		got := Diagnose(nil, text)
		if isUnchecked(got) {
			return
		}
		if refused := len(got) > 0 && !got[0].Warning; refused != (err != nil) {
			t.Errorf("got %+v, but saving returns %v", got, err)
		}
	})
}
