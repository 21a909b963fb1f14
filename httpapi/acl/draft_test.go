package acl

import (
	"reflect"
	"strings"
	"testing"
)

func TestDraftsAreMendedOnlyWhereItMatters(t *testing.T) {
	const rule = `path "a" { capabilities = ["read"] }`
	for _, c := range []struct {
		name, text, stored string
		rules              int
	}{
		{"CRLF", "# c\r\n" + rule + "\r\n", "", 1},
		{"CR without comments", rule + "\r" + rule + "\r", "", 2},
		{"CR in a path", "path \"a\rb\" {}", "", 1},
		{"CR in the prose of a comment", "# one\rtwo\n" + rule, "", 1},
		{"CR after a comment", "# c\r" + rule + "\r", "# c\n" + rule + "\n", 1},
		{"mixed line ends", rule + "\r\n# c\r" + rule + "\n", rule + "\r\n# c\n" + rule + "\n", 2},
		{"hidden restriction", "path \"a\" { # c\rmfa_methods = [\"m\"]\n}", "path \"a\" { # c\nmfa_methods = [\"m\"]\n}", 1},
	} {
		changes := c.stored != ""
		if !changes {
			c.stored = c.text
		}
		p, err := ParseDraft("p", c.text)
		if err != nil || p.Text != c.stored || len(p.Rules) != c.rules {
			t.Errorf("%s: got %q with %d rules, %v, want %q with %d", c.name, p.Text, len(p.Rules), err, c.stored, c.rules)
		}
		if again, err := Parse("p", p.Text); err != nil || !reflect.DeepEqual(again, p) {
			t.Errorf("%s: the stored text gives %+v, %v, want %+v", c.name, again, err, p)
		}
		if got := HasHiddenRules(c.text); got != changes {
			t.Errorf("%s: HasHiddenRules is %t, want %t", c.name, got, changes)
		}
	}
}

func TestAStoredTextGainsNoRules(t *testing.T) {
	if p, err := Parse("p", "# c\rpath \"*\" { policy = \"sudo\" }\r"); err != nil || len(p.Rules) > 0 {
		t.Errorf("got %+v, %v, want no rules", p, err)
	}
}

func TestFormatTakesCR(t *testing.T) {
	want, _ := Format("# c\npath \"a\" {\npolicy = \"read\"\n}\n")
	if got, err := Format("# c\rpath \"a\" {\rpolicy = \"read\"\r}\r"); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestRefusedDraftsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"path “x” {}":                                           `At 1:6: the typographic quote “ (U+201C) is not allowed here: write "`,
		"path \"x\" {}\r\n\u00a0":                               "At 2:1: the no-break space (U+00A0)",
		`path "x" { capabilities = ["read”, “list"] }`:          "At 1:33: the typographic quote",
		"path \"x\" {}\n# c\rpath \"y\" { policy = \"denny\" }": `path "y": invalid policy`,
		"// c\n{}": "a policy in JSON cannot have a comment",
	} {
		if _, err := ParseDraft("p", text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
