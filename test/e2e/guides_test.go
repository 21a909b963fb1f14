package e2e

import (
	"regexp"
	"strings"
	"testing"
)

// TestGuides runs the guides that need nothing but a server.
func TestGuides(t *testing.T) {
	for _, name := range []string{"docs/tokens.md", "docs/policies.md"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start(t, 1).openPage(name).follow()
		})
	}
}

// checkedCommand matches a command, with its continued lines, whose comment states its result.
var checkedCommand = regexp.MustCompile(`(?m)^((?:.*\\\n)*.*\S) +# (prints|refused): (.+)$`)

// resultChecks defines the shell functions that take the place of checked commands.
const resultChecks = `
prints() { local out; out=$(eval "$1") && [[ $out == *"$2"* ]] || { echo "$1: got '$out', want '$2'" >&2; exit 1; }; }
refused() { local out; ! out=$(eval "$1" 2>&1) && [[ $out == *"$2"* ]] || { echo "$1: got '$out', want a refusal with '$2'" >&2; exit 1; }; }
`

// follow runs the remaining examples in their order. A command with the comment "# prints: TEXT"
// must print the text, and one with "# refused: TEXT" must fail with it.
func (p *page) follow() {
	p.t.Helper()
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	for _, example := range p.examples {
		if p.used[example] {
			continue
		}
		p.used[example] = true
		p.runScript(resultChecks + checkedCommand.ReplaceAllStringFunc(example, func(line string) string {
			m := checkedCommand.FindStringSubmatch(line)
			return m[2] + " " + quote(m[1]) + " " + quote(m[3])
		}))
	}
}
