package page

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Permission is a set of capabilities on a path. Every token has the zero Permission.
type Permission struct {
	Path         string
	Capabilities []string
}

// Need returns the permission to use all the capabilities on a path.
func Need(path string, capabilities ...string) Permission { return Permission{path, capabilities} }

// Explain returns a sentence for a user without the permission.
func (p Permission) Explain() string {
	return fmt.Sprintf("Your token needs %s on %s.", strings.Join(p.Capabilities, " and "), p.Path)
}

// permission returns the permission that a call requires.
func (call Call) permission() Permission {
	capability := "update (or create)"
	switch call.Method {
	case http.MethodGet:
		capability = "read"
	case "LIST", http.MethodDelete, http.MethodPatch:
		capability = strings.ToLower(call.Method)
	}
	if call.Path.sudo {
		return Need(call.Path.text, capability, "sudo")
	}
	return Need(call.Path.text, capability)
}

// Can reports whether a page should offer something that needs a permission. If the capabilities
// cannot be read, the result is true: the API still authorizes the action itself.
func (c *Context) Can(need Permission) bool { return c.CanEach(need)[0] }

// CanEach is Can for several permissions, with one call of the API.
func (c *Context) CanEach(needs ...Permission) []bool {
	granted, _ := c.readGrants(needs)
	allowed := make([]bool, len(needs))
	for i, need := range needs {
		allowed[i] = granted.allow(need)
	}
	return allowed
}

// grants holds the user's capabilities by path.
type grants map[string][]string

func (c *Context) readGrants(needs []Permission) (granted grants, err error) {
	granted = grants{}
	paths := []string{lookupSelf} // the API refuses an empty list
	for _, need := range needs {
		if need.Path != "" {
			paths = append(paths, need.Path)
		}
	}
	if c.Node.Serving() {
		err = c.Write(Path("sys/capabilities-self"), map[string]any{"paths": paths}, &granted)
	}
	for _, path := range paths {
		if c.Namespace != "" && c.site.api.NeedsRoot(path) {
			granted[path] = nil
		}
	}
	return granted, err
}

func (g grants) allow(need Permission) bool {
	held, known := g[need.Path]
	lacks := func(capability string) bool { return !slices.Contains(held, capability) }
	return !known || slices.Contains(held, "root") || !slices.ContainsFunc(need.Capabilities, lacks)
}
