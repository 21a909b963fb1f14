package quotaapi

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// selectorFields are the fields of every type of quotas. type has no effect, as in Vault.
var selectorFields = engine.Fields{
	"type": engine.Text, "path": engine.Text, "role": engine.Text, "inheritable": engine.Boolean,
}

// selectorData is the part of a response that every type of quotas has.
type selectorData struct {
	Type        string `json:"type"`
	Name        string `json:"name"`
	Path        string `json:"path"`
	Role        string `json:"role"`
	Inheritable bool   `json:"inheritable"`
}

func describeSelector(kind, name string, s quota.Selector) selectorData {
	return selectorData{Type: kind, Name: name, Path: s.Path(), Role: s.Role, Inheritable: s.Global()}
}

var namePattern = regexp.MustCompile(`^\w([\w.-]*\w)?$`)

// readName returns the name for a write.
func readName(rq *request.Context) (string, error) {
	name := rq.Fields.Text("name")
	if len(name) > quota.MaxName || !namePattern.MatchString(name) {
		return "", apierror.BadRequest("name %.64q: want at most %d letters, digits and underscores, "+
			"with dashes and dots only inside", name, quota.MaxName)
	}
	return name, nil
}

// readSelector returns the selector of a write. old is that of the stored quota. It stays without the
// field path, and its role stays without the field role unless the path changes.
func readSelector(rq *request.Context, old quota.Selector) (s quota.Selector, err error) {
	if s = old; rq.Fields.Has("path") {
		if s, err = selectorOfPath(rq, rq.Fields.Text("path")); err != nil {
			return s, err
		}
	}
	if s.Path() == old.Path() {
		s.Role = old.Role
	}
	engine.Set(rq.Fields, "role", &s.Role)
	if s.Role != "" {
		if err := checkRole(rq, s); err != nil {
			return s, err
		}
	}
	if rq.Fields.Has("inheritable") && rq.Fields.Boolean("inheritable") != s.Global() {
		rq.Advise("inheritable has no effect, because only a quota without a path applies in other namespaces")
	}
	return s, nil
}

// selectorOfPath splits a path into its mount and the rest.
func selectorOfPath(rq *request.Context, path string) (s quota.Selector, err error) {
	if path = strings.Trim(path, "/"); path == "" {
		return s, nil
	}
	if len(path) > quota.MaxPath || strings.ContainsFunc(path, unicode.IsControl) {
		return s, apierror.BadRequest("path %.64q: want at most %d bytes without control characters",
			path, quota.MaxPath)
	}
	path += "/"
	rq.Cluster().View(func(v fsm.ClusterView) { s.Mount = v.QuotaMount(path) })
	if s.Global() {
		return s, apierror.BadRequest("invalid mount path %q", path)
	}
	s.Suffix = strings.TrimSuffix(path[len(s.Mount):], "/")
	if fixed := strings.TrimSuffix(s.Suffix, "*"); strings.Contains(fixed, "*") ||
		strings.Contains("/"+fixed+"/", "/+/") {
		rq.Warn("only a final * is a wildcard in the path of a quota: any other * or + matches only itself")
	}
	return s, nil
}

func checkRole(rq *request.Context, s quota.Selector) error {
	mt := rq.Scope().MountOf(s.Mount)
	switch {
	case s.Suffix != "":
		return apierror.BadRequest("Quotas cannot contain both a path suffix and a role. If a role is provided, " +
			"path must be a valid auth mount with a concept of roles")
	case !mt.Auth():
		return apierror.BadRequest("Mount path %q is not a valid auth method and therefore unsuitable for use with "+
			"role-based quotas", s.Mount)
	case !resolvesRoles(rq.Cluster(), &mt):
		return apierror.BadRequest("Mount path %q does not support use with role-based quotas", s.Mount)
	case len(s.Role) > quota.MaxPath || strings.ContainsFunc(s.Role, unicode.IsControl):
		return apierror.BadRequest("role %.64q: want at most %d bytes without control characters",
			s.Role, quota.MaxPath)
	}
	return nil
}

// warnIfShared warns of a quota that counts the requests of existing teams together.
func warnIfShared(rq *request.Context, kind, name string, s quota.Selector) {
	if s.Global() && rq.State.Namespaces.HasChildren(namespace.Root) {
		rq.Advise("%s", request.DescribeSharedQuotas(kind+"/"+name))
	}
}
