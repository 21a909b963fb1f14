package e2e

import (
	"maps"
	"slices"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestGuides runs the guides that need nothing but a server.
func TestGuides(t *testing.T) {
	t.Parallel()
	programs := map[string][]string{
		"docs/tokens.md":            nil,
		"docs/api-keys.md":          nil,
		"docs/agent.md":             nil,
		"docs/quotas.md":            nil,
		"docs/namespaces.md":        {"openssl"},
		"docs/budgets.md":           nil,
		"docs/certificates.md":      nil,
		"docs/combined-requests.md": nil,
		"docs/customers.md":         nil,
		"docs/creators.md":          nil,
		"docs/delegation.md":        nil,
		"docs/token-exchange.md":    {"jq"},
		"docs/switches.md":          nil,
		"docs/policies.md":          nil,
		"docs/authentication.md":    nil,
		"docs/identity.md":          {"openssl"},
		"docs/login/userpass.md":    {"openssl"},
		"docs/login/approle.md":     nil,
		"docs/kv.md":                {"openssl"},
		"docs/recover.md":           {"openssl"},
		"docs/run.md":               nil,
		"docs/backups.md":           nil,
		"docs/point-in-time.md":     nil,
		"docs/audit.md":             nil,
		"docs/policy-usage.md":      nil,
		"docs/access-review.md":     {"jq"},
		"docs/monitoring.md":        nil,
		"docs/slow-requests.md":     nil,
		"docs/upgrading.md":         nil,
		"docs/debugging.md":         {"curl"},
		"docs/troubleshooting.md":   {"jq"},
		"docs/ui.md":                nil,
		"docs/usage.md":             nil,
		"docs/why.md":               nil,
		"docs/key-import.md":        nil,
	}
	for _, name := range e2etest.SampleGuides(slices.Sorted(maps.Keys(programs))) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e2etest.NeedPrograms(t, programs[name]...)
			files := t.TempDir()
			start(t, 1).OpenPage(name, "/var/log/grove", files, "/var/backups/grove", files).Follow()
		})
	}
}

// TestGuidesForAdministrators runs guides for emergencies without a root token, which production does not keep.
func TestGuidesForAdministrators(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"docs/undo.md", "docs/retained-mounts.md", "docs/incident-report.md"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, files := start(t, 1), t.TempDir()
			c.SwitchToAdministrator()
			c.OpenPage(name, "/var/log/grove", files, "/var/backups/grove", files).Follow()
		})
	}
}
