package page

import (
	"maps"
	"slices"
	"strings"
)

// Rule is what a token may do on one path or prefix, after all its policies and limits.
type Rule struct {
	Path         string
	Prefix       bool // the rule covers all paths that start with Path
	Capabilities []string
}

// Pattern returns the path as a policy writes it.
func (r Rule) Pattern() string {
	if r.Prefix {
		return r.Path + "*"
	}
	return r.Path
}

// NamedPath returns the path of an exact rule, and the innermost folder of a rule for a prefix.
func (r Rule) NamedPath() string {
	if r.Prefix {
		return r.Path[:strings.LastIndex(r.Path, "/")+1]
	}
	return r.Path
}

// Denies reports whether the rule allows nothing.
func (r Rule) Denies() bool { return len(r.Capabilities) == 0 || r.Allows("deny") }

// Allows reports whether the rule has a capability.
func (r Rule) Allows(capability string) bool { return slices.Contains(r.Capabilities, capability) }

// ResultantACL is the API's summary of the rights of a token. It lacks patterns with "+".
type ResultantACL struct {
	Root     bool
	Exact    map[string]struct{ Capabilities []string } `json:"exact_paths"`
	Prefixes map[string]struct{ Capabilities []string } `json:"glob_paths"`
}

// Rules returns the rules, sorted by path.
func (a *ResultantACL) Rules() (rules []Rule) {
	for path, r := range a.Exact {
		rules = append(rules, Rule{path, false, r.Capabilities})
	}
	for path, r := range a.Prefixes {
		rules = append(rules, Rule{path, true, r.Capabilities})
	}
	slices.SortFunc(rules, func(a, b Rule) int { return strings.Compare(a.Pattern(), b.Pattern()) })
	return rules
}

// Mount is a login method or secrets engine that the user may use, or that is listed publicly.
type Mount struct {
	Path              string // as in policies, with a final slash
	Type, Description string
	Options           struct{ Version string }
}

// IsKV reports whether the mount stores secrets.
func (m Mount) IsKV() bool { return m.Type == "kv" || m.Type == "generic" }

// Access describes what the user may reach, so that pages offer nothing else.
type Access struct {
	Mounts []Mount // sorted by path
	rules  []Rule
}

// Access reads the user's rules and mounts, once for each page. A part that cannot be read is empty.
func (c *Context) Access() *Access {
	if c.access != nil {
		return c.access
	}
	c.access = new(Access)
	if !c.Node.Serving() {
		return c.access
	}
	var acl ResultantACL
	if c.Read(Path("sys/internal/ui/resultant-acl"), nil, &acl) == nil {
		if c.access.rules = acl.Rules(); acl.Root {
			c.access.rules = []Rule{{
				Prefix: true, Capabilities: []string{"create", "delete", "list", "read", "update"},
			}}
		}
	}
	var visible struct{ Auth, Secret map[string]Mount }
	if c.Read(Path("sys/internal/ui/mounts"), nil, &visible) == nil {
		c.access.addMounts("auth/", visible.Auth)
		c.access.addMounts("", visible.Secret)
	}
	return c.access
}

func (a *Access) addMounts(prefix string, mounts map[string]Mount) {
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		m := mounts[path]
		m.Path = prefix + path
		a.Mounts = append(a.Mounts, m)
	}
}

// RulesBelow returns the rules that allow something below a prefix, with the prefix removed. A rule
// that covers the whole prefix has the path "".
func (a *Access) RulesBelow(prefix string) (rules []Rule) {
	for _, r := range a.rules {
		if rest, below := strings.CutPrefix(r.Path, prefix); below && !r.Denies() {
			rules = append(rules, Rule{rest, r.Prefix, r.Capabilities})
		} else if r.Prefix && strings.HasPrefix(prefix, r.Path) && !r.Denies() {
			rules = append(rules, Rule{"", true, r.Capabilities})
		}
	}
	return rules
}
