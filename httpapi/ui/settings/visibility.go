package settings

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// managesLoginMethod reports whether the user has a rule for the settings of a login method.
func managesLoginMethod(c *page.Context) bool {
	access := c.Access()
	return access.RulesBelow("sys/auth/") != nil || slices.ContainsFunc(access.Mounts, func(m page.Mount) bool {
		return strings.HasPrefix(m.Path, "auth/") && m.Type != tokenMount && hasSettingsRule(access, m)
	})
}

// managesEngine reports whether the user has a rule for the settings of a secrets engine.
func managesEngine(c *page.Context) bool {
	access := c.Access()
	return access.RulesBelow("sys/mounts/") != nil || slices.ContainsFunc(access.Mounts, func(m page.Mount) bool {
		builtIn := slices.Contains([]string{"system", "cubbyhole", "identity"}, m.Type)
		return !strings.HasPrefix(m.Path, "auth/") && !builtIn && !m.IsKV() && hasSettingsRule(access, m)
	})
}

// hasSettingsRule ignores the rules that only issue credentials, which have a page of their own.
func hasSettingsRule(access *page.Access, m page.Mount) bool {
	return slices.ContainsFunc(access.RulesBelow(m.Path), func(r page.Rule) bool {
		first, _, _ := strings.Cut(r.Path, "/")
		return first != "creds" && first != "static-creds" && !strings.HasSuffix(r.Path, "/secret-id") &&
			!strings.HasSuffix(r.Path, "/role-id")
	})
}
