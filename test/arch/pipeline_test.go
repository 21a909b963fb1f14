package arch

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// earlyReader matches a pipe into a command that ends before its input does. The writer then sometimes dies of
// SIGPIPE, which fails a script with pipefail.
var earlyReader = regexp.MustCompile(`[^|]\| *(head( -|\)|$)|grep +-[a-zA-Z]*[qm]|awk '[^']*\bexit\b)`)

func TestNoExampleOrScriptPipesIntoAnEarlyReader(t *testing.T) {
	all, err := texts()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range all {
		// The entry point of the compatible image runs without pipefail.
		isScript := strings.HasPrefix(name, ".ci/") || strings.HasPrefix(name, "scripts/") && path.Base(name) != "docker-entrypoint.sh"
		if !isScript && path.Ext(name) != ".md" {
			continue
		}
		for i, line := range strings.Split(string(text), "\n") {
			if earlyReader.MatchString(line) {
				t.Errorf("%s:%d pipes into a command that does not read all its input: %s", name, i+1, line)
			}
		}
	}
}

func TestNoExampleOrScriptPipesIntoAnEarlyReaderCanFail(t *testing.T) {
	for line, want := range map[string]bool{
		`grove undo | awk '/clerks/ { print $1; exit }'`: true,
		`grove undo | awk '/clerks/ { print $1 }'`:       false,
		`grove undo | head -n 1`:                         true,
		`grove undo | grep -Fq clerks`:                   true,
		`test -f a || grep -q clerks b`:                  false,
		`| header | meaning |`:                           false,
	} {
		if got := earlyReader.MatchString(line); got != want {
			t.Errorf("%q: got %t, want %t", line, got, want)
		}
	}
}
