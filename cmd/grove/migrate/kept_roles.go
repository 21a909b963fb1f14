package migrate

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// A policy names roles by the paths that issue their credentials. If Grove keeps a wider form of such a role, the
// policy allows more than at the old server, although its text is the same.

// widerRole is a role whose kept form may allow more than the old server's.
type widerRole struct {
	path   string
	routes []string // that issue its credentials
}

// findWiderRoles comes before any role is copied, because the policies do.
func (m *migration) findWiderRoles() (roles []widerRole, _ error) {
	if !m.isRepeated && !m.KeepExisting || m.Overwrite || slices.Contains(m.Accept, Restriction) {
		return nil, nil
	}
	routes := map[string][]string{tokenRoleFolder: {"auth/token/create/NAME"}}
	for _, method := range m.methods {
		if folder := method.path + "role/"; method.kind == "approle" {
			routes[folder] = []string{folder + "NAME/secret-id", folder + "NAME/custom-secret-id"}
		}
	}
	_, engines, err := m.readMounts("sys/mounts")
	if err != nil {
		return nil, err
	}
	for at, engine := range engines {
		if engine.kind == "pki" || engine.kind == "ssh" {
			routes[at+"roles/"] = []string{
				at + "issue/NAME", at + "sign/NAME", at + "creds/NAME",
				at + "issuer/default/issue/NAME", at + "issuer/default/sign/NAME",
			}
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(routes)) {
		paths, err := m.list(m.New, folder)
		if err != nil && !isRefusal(err) { // the copy of the roles reports a refusal
			return nil, err
		}
		for _, rolePath := range paths {
			old, oldErr := m.readOptional(m.Old, rolePath)
			present, err := m.readOptional(m.New, rolePath)
			if err := cmp.Or(oldErr, err); err != nil {
				return nil, err
			}
			fields := widerRoleFields(rolePath, old, present)
			if len(fields) == 0 || !m.staysAsItIs(rolePath, present.only(fields...)) {
				continue
			}
			role := widerRole{path: rolePath}
			for _, route := range routes[folder] {
				before, after, _ := strings.CutLast(route, "NAME")
				role.routes = append(role.routes, before+path.Base(rolePath)+after)
			}
			roles = append(roles, role)
		}
	}
	return roles, nil
}

// widerRoleFields returns the fields in which Grove's form of a role may allow more.
func widerRoleFields(path string, old, present object) []string {
	return slices.DeleteFunc(old.differences(present), func(key string) bool {
		switch {
		case !strings.HasPrefix(path, "auth/"):
			return key == "issuer_ref" || tightensEngineSetting(key, present, old)
		case slices.Contains(policyLists, key):
			return isSubset(present.texts(key), old.texts(key)) && (key != "allowed_policies" || !isUnset(present[key]))
		}
		value, _ := tighterSetting(key, old, present)
		return sameSetting(value, present[key])
	})
}

// roleReachedBy returns the path of a wider role whose credentials the rules allow to issue, or "". A rule that also
// allows to write the role gains nothing through it.
func (m *migration) roleReachedBy(rules []policy.Rule) string {
	for _, role := range m.widerRoles {
		for _, r := range rules {
			if r.Capabilities&policy.Deny != 0 || r.Capabilities&(policy.Create|policy.Update) == 0 {
				continue
			}
			if pattern := patternOf(r); slices.ContainsFunc(role.routes, pattern.MatchString) && !pattern.MatchString(role.path) {
				return role.path
			}
		}
	}
	return ""
}

var variablePart = lazyregexp.New(`\+|\{\{.*?\}\}`)

// patternOf matches the paths that a rule may apply to.
func patternOf(r policy.Rule) *regexp.Regexp {
	literals := strings.Split(variablePart.ReplaceAllString(r.Path, "+"), "+")
	for i, literal := range literals {
		literals[i] = regexp.QuoteMeta(strings.ToValidUTF8(literal, ""))
	}
	end := "$"
	if r.Glob {
		end = ""
	}
	return regexp.MustCompile("(?i)^" + strings.Join(literals, "[^/]*") + end)
}
