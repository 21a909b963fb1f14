package e2e

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestGuides runs the guides that need nothing but a server.
func TestGuides(t *testing.T) {
	t.Parallel()
	for name, programs := range map[string][]string{
		"docs/tokens.md":            nil,
		"docs/api-keys.md":          nil,
		"docs/quotas.md":            nil,
		"docs/budgets.md":           nil,
		"docs/certificates.md":      nil,
		"docs/combined-requests.md": nil,
		"docs/customers.md":         nil,
		"docs/creators.md":          nil,
		"docs/delegation.md":        nil,
		"docs/switches.md":          nil,
		"docs/policies.md":          nil,
		"docs/authentication.md":    nil,
		"docs/identity.md":          {"openssl"},
		"docs/login/userpass.md":    {"openssl"},
		"docs/login/approle.md":     nil,
		"docs/kv.md":                {"openssl"},
		"docs/backups.md":           nil,
		"docs/point-in-time.md":     {"jq", "openssl"},
		"docs/audit.md":             nil,
		"docs/monitoring.md":        nil,
		"docs/root-token.md":        {"openssl"},
		"docs/upgrading.md":         nil,
		"docs/troubleshooting.md":   {"jq"},
		"docs/ui.md":                nil,
		"docs/usage.md":             nil,
		"docs/why.md":               nil,
		"docs/key-import.md":        nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			needPrograms(t, programs...)
			files := t.TempDir()
			start(t, 1).openPage(name, "/var/log/grove", files, "/var/backups/grove", files).follow()
		})
	}
}

// needPrograms skips the test unless the programs that a guide calls are installed.
func needPrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("NO %s: THIS GUIDE IS NOT TESTED", strings.ToUpper(name))
		}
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
	p.followUntil("")
}

// followUntil is follow for the examples before the first one that contains words, if these are not empty.
func (p *page) followUntil(words string) {
	p.t.Helper()
	for _, example := range p.examples {
		if p.used[example] {
			continue
		}
		if words != "" && strings.Contains(example, words) {
			return
		}
		p.used[example] = true
		p.runChecked(example)
	}
}

// runChecked runs one example, and checks the results that its comments state.
func (p *page) runChecked(example string) {
	p.t.Helper()
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	p.runScript(resultChecks + checkedCommand.ReplaceAllStringFunc(example, func(line string) string {
		m := checkedCommand.FindStringSubmatch(line)
		return m[2] + " " + quote(m[1]) + " " + quote(m[3])
	}))
}
