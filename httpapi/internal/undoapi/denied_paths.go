package undoapi

import (
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// permitter returns fsm.UndoRequest.Permit. An undo needs no grant for what it brings back, but it writes
// nothing to a path that its caller is denied.
func permitter(rq *request.Context) func(kind, name, id string) error {
	rules := rq.Scope().TokenACL(&rq.Caller, 0)
	return func(kind, key, id string) error {
		home, name := namespace.Split(key)
		above := rq.Names().PathOf(home)
		refuse := func(path string) error {
			return apierror.New(http.StatusForbidden, fmt.Sprintf("permission denied: this undo writes to %.256q, which "+
				"your token is denied: use a token without that restriction", path))
		}
		for _, path := range pathsOf(rq.Cluster().In(home), kind, name, id) {
			if rules.Forbids(acl.Request{Op: acl.Update, Path: above + path}) {
				return refuse(above + path)
			}
		}
		if (kind == "mount" || kind == "namespace") && rules.MayDenyBelow(above+name) {
			return refuse(above + name)
		}
		return nil
	}
}

// folders has the paths at which a client writes the things of a kind, without their names.
var folders = map[string][]string{
	"policy":            {"sys/policies/acl/", "sys/policy/"},
	"token_role":        {"auth/token/roles/"},
	"rate_quota":        {"sys/quotas/rate-limit/"},
	"lease_count_quota": {"sys/quotas/lease-count/"},
	"customer":          {"sys/grove/customers/"},
}

// pathsOf returns the paths of the API that stand for a thing in the report of an undo.
func pathsOf(n request.ScopeReader, kind, name, id string) (paths []string) {
	switch kind {
	case "mount":
		if rest, isMethod := strings.CutPrefix(name, "auth/"); isMethod {
			return []string{name, "sys/auth/" + strings.TrimSuffix(rest, "/")}
		}
		return []string{name, "sys/mounts/" + strings.TrimSuffix(name, "/")}
	case "namespace":
		parent, own := path.Split(strings.TrimSuffix(name, "/"))
		return []string{parent + "sys/namespaces/" + own}
	case "entity", "group":
		return []string{"identity/" + kind + "/name/" + name, "identity/" + kind + "/id/" + id}
	case "secret_version":
		name = name[:max(0, strings.LastIndex(name, " version "))]
		fallthrough
	case "secret":
		if mt := n.MountOf(name); mt.Tuning.Options["version"] == "2" {
			return []string{mt.Path + "data/" + name[len(mt.Path):], mt.Path + "metadata/" + name[len(mt.Path):]}
		}
	}
	for _, folder := range folders[kind] {
		paths = append(paths, folder+name)
	}
	if paths == nil { // the objects of engines are named by their paths
		return []string{name}
	}
	return paths
}
