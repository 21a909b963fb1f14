package page

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// NamespacesURL is the address of the page that lists namespaces, and switches between them.
const NamespacesURL = Home + "namespaces"

// rootOnlyRefusal is part of the API's answer to a route that a namespace lacks.
const rootOnlyRefusal = "is available only in the root namespace"

// ParseNamespace returns the form of a typed path that Context.Namespace has.
func ParseNamespace(text string) (string, error) {
	path := strings.Trim(strings.TrimSpace(text), "/")
	if path == "" || path == "root" {
		return "", nil
	}
	if strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", Errorf(http.StatusBadRequest, "This is not the path of a namespace, such as red or red/dev.")
	}
	return path + "/", nil
}

// SwitchNamespace makes the session work in another namespace, which its token must reach.
func (c *Context) SwitchNamespace(path string) error {
	if !strings.HasPrefix(path, c.Session.Home) {
		return Errorf(http.StatusForbidden, "Your token works only in the namespace %s and below it.", c.Session.Home)
	}
	there := *c
	there.Namespace = path
	if _, err := there.readGrants(nil); Status(err) == http.StatusNotFound {
		return Errorf(http.StatusNotFound, "This namespace does not exist.")
	} else if Ignore(err, http.StatusForbidden) != nil { // a token may reach other paths there
		return err
	}
	c.Session.Namespace = path
	return c.Cookies.Set(sessionCookie, c.Session, 0)
}

// requireTokenOfNamespace is requireLiveToken for the tokens that the Limiter refuses because they do not reach
// the root namespace. A lookup passes the same gates. The user can change Session.Home, so the answer decides.
func (c *Context) requireTokenOfNamespace() error {
	var self Session
	err := c.Read(Path(lookupSelf), nil, &self)
	if Status(err) == http.StatusForbidden || err == nil && self.Home == "" {
		return cmp.Or[error](c.Session.endedBy(err), &sessionEnded{})
	} else if Status(err) == http.StatusNotFound {
		return &sessionEnded{"The namespace of your token was deleted."}
	}
	c.lacksShare = true
	return err
}

// ignoresNamespace reports whether a call concerns the node or the session. Such a call must still work after
// the session's namespace was locked or deleted.
func (call Call) ignoresNamespace() bool {
	return call.uncounted || slices.Contains([]string{lookupSelf, "auth/token/revoke-self", eventsPath}, call.Path.text)
}

// namespacedPrefixes begin the paths below sys/ that pages use, and that every namespace serves.
var namespacedPrefixes = []string{
	"sys/auth", "sys/capabilities", "sys/grove/kv/", "sys/grove/policy-check", "sys/grove/schema/", "sys/internal/ui/",
	"sys/leases", "sys/locked-users", "sys/mounts", "sys/namespaces", "sys/policies/acl", "sys/remount", "sys/wrapping/",
}

// needsRoot reports whether only the root namespace serves a path. A policy of another one may still match the
// path, and pages must not offer it there.
func needsRoot(path string) bool {
	return strings.HasPrefix(path, "identity/search/") || strings.HasPrefix(path, "sys/") &&
		!slices.ContainsFunc(namespacedPrefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}
