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
	// issuing has the capabilities with which a request to those routes gets a credential.
	issuing policy.Capability
}

const writing = policy.Create | policy.Update

// pluginRoutes are the folders in which the well-known plugins issue the credentials of a role, mostly for a read.
var pluginRoutes = []string{"creds/", "sts/", "token/", "key/", "issue/", "sign/"}

// findWiderRoles reads the roles of both servers itself, because the policies are copied before the roles.
func (m *migration) findWiderRoles() (roles []widerRole, _ error) {
	if !m.checksGains() {
		return nil, nil
	}
	routes := map[string][]string{tokenRoleFolder: {"auth/token/create/NAME"}}
	for _, method := range m.methods {
		if folder := method.path + "role/"; method.kind == "approle" {
			routes[folder] = []string{folder + "NAME/secret-id", folder + "NAME/custom-secret-id"}
		}
	}
	oldEngines, engines, err := m.readMounts("sys/mounts")
	if err != nil {
		return nil, err
	}
	for at, engine := range engines {
		if engine.kind == oldEngines[at].kind && m.chooseSecretsPlugin(oldEngines[at]) {
			for _, folder := range m.plugins[at].folders {
				for _, route := range pluginRoutes {
					routes[at+folder] = append(routes[at+folder], at+route+"NAME")
				}
			}
		} else if engine.kind == "pki" || engine.kind == "ssh" {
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
			role := widerRole{path: rolePath, issuing: writing}
			if _, isPlugin := m.pluginAt(rolePath); isPlugin {
				role.issuing |= policy.Read
			}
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
			if r.Capabilities&policy.Deny != 0 || r.Capabilities&role.issuing == 0 {
				continue
			}
			pattern := patternOf(r)
			writesRole := r.Capabilities&writing != 0 && pattern.MatchString(role.path)
			if slices.ContainsFunc(role.routes, pattern.MatchString) && !writesRole {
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
