package acl

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
)

const writing = policy.Create | policy.Update | policy.Patch | policy.Delete

// harmlessRoutes are the starts of the routes whose writes give nobody a right. They ask a question, end or
// limit something, or act only with the rights of their caller. Every other write below sys/, auth/ and
// identity/ can amount to root, so a new route counts until it is listed here.
var harmlessRoutes = []string{
	"auth/token/create", "auth/token/lookup", "auth/token/renew", "auth/token/revoke", "auth/token/tidy",

	"identity/lookup/", "identity/mfa/method/totp/generate", "identity/mfa/method/totp/self-enroll",
	"identity/oidc/introspect", "identity/oidc/provider/+/",

	"sys/audit-hash/", "sys/capabilities", "sys/internal/", "sys/leases/", "sys/loggers", "sys/mfa/validate",
	"sys/quotas/", "sys/renew", "sys/revoke", "sys/tools/", "sys/wrapping/",

	"sys/grove/access/approve/", "sys/grove/access/request", "sys/grove/authorize", "sys/grove/budgets/",
	"sys/grove/certificates/revoke", "sys/grove/customers/", "sys/grove/descendants", "sys/grove/explain",
	"sys/grove/key-import/", "sys/grove/keys/report-leak", "sys/grove/keys/revoke-previous",
	"sys/grove/keys/rotate-self", "sys/grove/kv/", "sys/grove/oauth2/introspect", "sys/grove/oauth2/revoke",
	"sys/grove/oauth2/token", "sys/grove/own/", "sys/grove/plans/", "sys/grove/policy-check", "sys/grove/requests",
	"sys/grove/token-preview", "sys/grove/tokens/revoke", "sys/grove/why",
}

// harmlessLoginRoutes is harmlessRoutes for the paths below a login method.
var harmlessLoginRoutes = []string{"login", "oidc/", "tidy/", "role/+/secret-id/", "role/+/secret-id-accessor/"}

// AliasReason tells why a token role with allowed_entity_aliases can amount to root.
const AliasReason = "a token role with allowed_entity_aliases acts as each matching entity"

// adminRoute is a right on a route that can amount to root.
type adminRoute struct {
	pattern      string
	capabilities policy.Capability // any one of them is enough
	needsSudo    bool
	reason       string // "" for that of the lint, or else a general one
}

// adminPath is a path that lies in a route and in the pattern of a rule.
type adminPath struct {
	route int    // an index in Administration.routes
	path  string // as the rules see it
}

// Administration holds the rights that can amount to root in one namespace. Reviews and the risks of offers
// use it. Unlike the warnings of a policy's write, it prefers a false alarm to a miss, so no rule on
// parameters excuses a right. It is not safe for concurrent use.
type Administration struct {
	routes []adminRoute // of several that an ACL has, the first one is reported
	// ownPasswords holds the patterns with which each person sets only their own password.
	ownPasswords []string
	paths        map[adminPathsKey][]adminPath
}

type adminPathsKey struct {
	prefix, text string
	glob         bool
}

// NewAdministration reads the routes and login methods of a namespace. aliasRoles names its token roles with
// allowed_entity_aliases.
func NewAdministration(api API, inRoot bool, aliasRoles []string) *Administration {
	const creates, sudoReason = policy.Create | policy.Update, "a creator with sudo can choose the policies of its tokens"
	d := &Administration{paths: map[adminPathsKey][]adminPath{}, routes: []adminRoute{
		{pattern: "sys/policies/acl/*", capabilities: creates},
		{"auth/token/create", creates, true, sudoReason},
		{"auth/token/create-orphan", creates, true, sudoReason},
		{"auth/token/create/+", creates, true, sudoReason},
		{"sys/grove/key-import/+", creates, true, sudoReason},
	}}
	for _, name := range aliasRoles {
		d.routes = append(d.routes, adminRoute{"auth/token/create/" + name, creates, false, AliasReason})
	}
	if inRoot {
		d.routes = append(d.routes, adminRoute{"sys/storage/raft/snapshot", policy.Read, true, "a snapshot has the whole state"})
	}
	for _, rt := range api.Routes() {
		if isAdministrative(rt.Pattern) && (inRoot || !rt.RootOnly) {
			d.addRoute("", &rt, harmlessRoutes)
		}
	}
	for _, method := range api.Mounts("auth/") {
		if method.Path == tokenStore {
			continue
		}
		if len(method.Routes) == 0 { // a plugin
			d.routes = append(d.routes, adminRoute{pattern: method.Path + "*", capabilities: writing})
		}
		for _, rt := range method.Routes {
			d.addRoute(method.Path, &rt, harmlessLoginRoutes)
		}
		d.ownPasswords = append(d.ownPasswords, method.Path+"users/"+strangerValue+"/password")
	}
	return d
}

func isAdministrative(path string) bool {
	return startAmong([]string{"sys/", "auth/", "identity/"}, path) != ""
}

func (d *Administration) addRoute(mountPath string, rt *Route, harmless []string) {
	if rt.IgnoresPolicies || startAmong(harmless, rt.Pattern) != "" {
		return
	}
	add := func(capabilities policy.Capability, reason string) {
		d.routes = append(d.routes, adminRoute{mountPath + rt.Pattern, capabilities, rt.NeedsSudo, reason})
	}
	if c := rt.capabilities(); c&writing&^policy.Delete != 0 {
		add(c&writing&^policy.Delete, "")
	}
	if rt.capabilities()&policy.Delete != 0 {
		add(policy.Delete, "a deletion can remove a deny, a lock or a second factor")
	}
}

// explain returns why the right can amount to root.
func (rt *adminRoute) explain() string {
	if rt.reason != "" {
		return rt.reason
	}
	route := parseShape(rt.pattern)
	for _, g := range rootGrants {
		for _, written := range g.patterns {
			if _, overlaps := route.intersect(parseShape(written)); overlaps {
				return g.reason
			}
		}
	}
	if strings.HasSuffix(rt.pattern, "secret-id") {
		return "a secret ID logs in as its role, and stays valid until its own end"
	}
	return "its holder administers identities, logins, tokens, mounts, plugins or the cluster"
}

// pathsOf returns a path for each route that a pattern of a overlaps, in the order of the routes. It remembers
// them, because most holders share their patterns.
func (d *Administration) pathsOf(a *ACL, p *pattern) []adminPath {
	key := adminPathsKey{a.prefix, p.text, p.glob}
	paths, known := d.paths[key]
	if known {
		return paths
	}
	inNamespace := strings.TrimPrefix(p.text, a.prefix)
	if p.glob || !slices.Contains(d.ownPasswords, inNamespace) {
		for i := range d.routes {
			text, glob := strings.CutSuffix(a.ruled(d.routes[i].pattern), "*")
			if !mayShareStart(text, p.text) {
				continue
			}
			if path, overlaps := commonPath(&pattern{text: text, glob: glob}, p); overlaps {
				paths = append(paths, adminPath{i, path})
			}
		}
	}
	d.paths[key] = paths
	return paths
}

// mayShareStart is false if two patterns differ before their first wildcard. It saves most calls of commonPath.
func mayShareStart(a, b string) bool {
	a, _, _ = strings.Cut(a, "+")
	b, _, _ = strings.Cut(b, "+")
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// grantedBy returns the capabilities of a that can amount to root on a path.
func (d *Administration) grantedBy(a *ACL, at adminPath) policy.Capability {
	bits, rt := a.ownPermission(at.path, false).bits, &d.routes[at.route]
	if a.limits != nil {
		bits = a.permissionWithinLimits(at.path, false).bits
	}
	switch {
	case !rt.needsSudo || bits&policy.Sudo != 0:
		return bits & rt.capabilities
	case bits&policy.SudoRead != 0:
		return bits & rt.capabilities & policy.Read
	}
	return 0
}

// RootGrant is a right that can amount to root.
type RootGrant struct {
	Path         string
	Capabilities policy.Capability
	Reason       string
}

// FindRootGrant returns one right of a that can amount to root in the namespace of d, or nil.
func (a *ACL) FindRootGrant(d *Administration) *RootGrant {
	first := adminPath{route: len(d.routes)}
	for _, p := range a.grantingPatterns() {
		for _, at := range d.pathsOf(a, &p) {
			if at.route < first.route && d.grantedBy(a, at) != 0 {
				first = at
			}
		}
	}
	if first.path == "" {
		return nil
	}
	return &RootGrant{strings.TrimPrefix(first.path, a.prefix), d.grantedBy(a, first), d.routes[first.route].explain()}
}

// grantingPatterns returns the patterns of a, with those of its limits.
func (a *ACL) grantingPatterns() []pattern {
	all := a.patterns()
	if a.limits != nil {
		all = a.patternsWithLimits()
	}
	all = slices.DeleteFunc(all, func(p pattern) bool { return p.permission != nil && p.bits&(writing|policy.Sudo|policy.SudoRead) == 0 })
	if a.root {
		all = append(all, pattern{glob: true})
	}
	if a.limits == nil {
		return all
	}
	// A rule with "+" and a limit can overlap in paths that neither one spells out.
	overlaps := []pattern{}
	for i := range all {
		if !strings.Contains(all[i].text, "+") {
			continue
		}
		for j := range all {
			if i == j || !mayShareStart(all[i].text, all[j].text) {
				continue
			}
			if path, ok := commonPath(&all[i], &all[j]); ok {
				overlaps = append(overlaps, pattern{text: path})
			}
		}
	}
	return append(all, overlaps...)
}
