package arch

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	citedFile = regexp.MustCompile("`([\\w/]+\\.go)`")
	citedTest = regexp.MustCompile(`\bTest[A-Z]\w+`)
)

// danglingReferences returns the Go files and tests that a page cites and that do not exist.
func danglingReferences(page string, files []*file) []string {
	var missing []string
	for _, m := range citedFile.FindAllStringSubmatch(page, -1) {
		if !slices.ContainsFunc(files, func(f *file) bool { return strings.HasSuffix("/"+f.path, "/"+m[1]) }) {
			missing = append(missing, m[1])
		}
	}
	for _, name := range citedTest.FindAllString(page, -1) {
		declaration := []byte("\nfunc " + name + "(")
		if !slices.ContainsFunc(files, func(f *file) bool { return f.isTest() && bytes.Contains(f.text, declaration) }) {
			missing = append(missing, name)
		}
	}
	return missing
}

func TestManualCitesExistingCode(t *testing.T) {
	all, err := texts()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range all {
		if path.Ext(name) != ".md" {
			continue
		}
		if missing := danglingReferences(string(text), load(t)); len(missing) > 0 {
			t.Errorf("%s cites code that does not exist: %v", name, missing)
		}
	}
}

func TestManualCitesExistingCodeCanFail(t *testing.T) {
	files := []*file{snippet{"a/node_test.go", "func TestJoin() {}"}.file(t)}
	got := danglingReferences("`node_test.go`, `a/node_test.go`, `b/node_test.go`, `TestJoin`, `TestLeave`", files)
	if want := []string{"b/node_test.go", "TestLeave"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// unguardedToken matches a shell variable that holds the token of a command, or the token that it acts on. If it is
// empty, the command uses the stored token instead, which may be a root token.
var unguardedToken = regexp.MustCompile(
	`(?:(?:VAULT|GROVE|BAO)_TOKEN=|grove (?:token (?:lookup|renew|rotate|capabilities)|unwrap)(?: -\S+)* )"?\$(?:\w+|\{\w+\})`)

func TestExamplesStopAtAnEmptyToken(t *testing.T) {
	all, err := texts()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range all {
		if path.Ext(name) != ".md" {
			continue
		}
		if found := unguardedToken.FindAll(text, -1); len(found) > 0 {
			t.Errorf("%s has %q: write each variable as ${name:?}", name, found)
		}
	}
}
