package e2etest

import (
	"regexp"
	"strings"
)

// checkedCommand matches a command, with its continued lines, whose comment states its result.
var checkedCommand = regexp.MustCompile(`(?m)^((?:.*\\\n)*.*\S) +# (prints|refused): (.+)$`)

// resultChecks defines the shell functions that take the place of checked commands.
const resultChecks = `
prints() { local out; out=$(eval "$1") && [[ $out == *"$2"* ]] || { echo "$1: got '$out', want '$2'" >&2; exit 1; }; }
refused() { local out; ! out=$(eval "$1" 2>&1) && [[ $out == *"$2"* ]] || { echo "$1: got '$out', want a refusal with '$2'" >&2; exit 1; }; }
`

// Follow runs the remaining examples in their order. A command with the comment "# prints: TEXT"
// must print the text, and one with "# refused: TEXT" must fail with it.
func (p *Page) Follow() {
	p.T.Helper()
	p.FollowUntil("")
}

// FollowUntil is follow for the examples before the first one that contains words, if these are not empty.
func (p *Page) FollowUntil(words string) {
	p.T.Helper()
	for _, example := range p.Examples {
		if p.used[example] {
			continue
		}
		if words != "" && strings.Contains(example, words) {
			return
		}
		p.used[example] = true
		p.RunChecked(example)
	}
}

// RunChecked runs one example, and checks the results that its comments state.
func (p *Page) RunChecked(example string) {
	p.T.Helper()
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	p.RunScript(resultChecks + checkedCommand.ReplaceAllStringFunc(example, func(line string) string {
		m := checkedCommand.FindStringSubmatch(line)
		return m[2] + " " + quote(m[1]) + " " + quote(m[3])
	}))
}
