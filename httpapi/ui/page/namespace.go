package page

import (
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

// ignoresNamespace reports whether a call concerns the node or the session. Such a call must still work after
// the session's namespace was locked or deleted.
func (call Call) ignoresNamespace() bool {
	return call.uncounted || slices.Contains([]string{lookupSelf, "auth/token/revoke-self", eventsPath}, call.Path.text)
}
