// Package namespaceui has the pages that list, create, limit, lock and delete namespaces, and switch between them.
//
// Contract: the list also renders if the session's namespace is locked or gone, so that the user can leave it.
// The key of a lock appears once, and never in an address.
package namespaceui

import (
	"cmp"
	"embed"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/internal/namespaceusage"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const (
	listURL        = page.NamespacesURL
	namespacesPath = "sys/namespaces"
	// maxRows keeps the page small. The picker reaches the other children by their path.
	maxRows = 200
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "namespaces", Files: files,
		Links: []page.Link{{
			Label: "Namespaces", URL: listURL, Icon: "folder", Needs: namespaceusage.NeedList,
		}},
		Routes: []page.Route{
			{Path: listURL, Get: func(c *page.Context) error { return showList(c, nil) }, Post: create},
			{Path: listURL + "/switch", Post: switchNamespace},
			{Path: listURL + "/limits", Get: page.With(findChild, showLimits), Post: page.With(findChild, setLimits)},
			{Path: listURL + "/allowance", Get: page.With(findChild, showAllowance), Post: page.With(findChild, setAllowance)},
			{Path: listURL + "/lock", Get: ask("lock", "Lock"), Post: page.With(findChild, lock)},
			{Path: listURL + "/unlock", Get: ask("unlock", "Unlock"), Post: page.With(findChild, unlock)},
			{Path: listURL + "/delete", Get: ask("delete", "Delete"), Post: page.With(findChild, remove)},
		},
	}
}

// child is a namespace directly below the session's.
type child = namespaceusage.Child

// row is a child with the actions that the user may take.
type row struct {
	child
	CanLockOrUnlock, CanReadLimits, CanReadAllowance, CanDelete bool
}

// list is the dot of list.html.
type list struct {
	Here      string
	Ancestors []string // that the token reaches, outermost first
	Rows      []row
	Count     int
	Report    *namespaceusage.Report // of Here; nil if it has no limits, or the token may not read them
	NoUsage   string                 // the reason why the rows have no usage
	CanCreate bool
	ListErr   error
	Err       error // of a form
}

func showList(c *page.Context, refused error) error {
	l := &list{Here: c.Namespace, Ancestors: ancestors(c.Session.Home, c.Namespace), Err: refused}
	can := c.CanEach(namespaceusage.NeedOwn, namespaceusage.NeedChildren, page.Need(namespacesPath+"/new", "update"))
	canReadOwn, canListUsage, canCreate := can[0], can[1], can[2]
	children, err := namespaceusage.ReadChildren(c, canListUsage)
	if err != nil && !page.IsRefusal(err) {
		return err
	}
	if l.Here != "" && canReadOwn {
		l.Report, _ = namespaceusage.Read(c) // the list must render without it
	}
	if !canListUsage {
		l.NoUsage = namespaceusage.NeedChildren.Explain()
	}
	l.Rows, l.Count = withActions(c, children[:min(len(children), maxRows)]), len(children)
	l.ListErr = err
	l.CanCreate = err == nil && canCreate
	return c.Render(page.View{
		Template: "list", Title: "Namespaces", Data: l, Status: cmp.Or(page.Status(refused), page.Status(err)),
		Assets: []string{"namespaces.css"},
	})
}

// withActions asks for the permissions of all rows in one call.
func withActions(c *page.Context, children []child) (rows []row) {
	if len(children) == 0 {
		return nil
	}
	var needs []page.Permission
	for _, n := range children {
		lockPath := namespacesPath + "/api-lock/lock/"
		if n.Locked {
			lockPath = namespacesPath + "/api-lock/unlock/"
		}
		needs = append(needs,
			page.Need(namespacesPath+"/"+n.Name, "read"),
			page.Need(lockPath+n.Name, "update"),
			page.Need(limitsPath+"/"+n.Name, "read"),
			page.Need(allowancesPath+"/"+n.Name, "read", "sudo"),
			page.Need(namespacesPath+"/"+n.Name, "delete"))
	}
	allowed, perChild := c.CanEach(needs...), len(needs)/len(children)
	for i, n := range children {
		r, can := row{child: n}, allowed[i*perChild:]
		if canFind := can[0]; canFind { // the page of each action starts with findChild
			r.CanLockOrUnlock, r.CanReadLimits, r.CanReadAllowance, r.CanDelete = can[1], can[2], can[3], can[4]
		}
		rows = append(rows, r)
	}
	return rows
}

// ancestors returns the namespaces from home down to the parent of here.
func ancestors(home, here string) (paths []string) {
	for i := len(home); i < len(here); i++ {
		if i == 0 || here[i-1] == '/' {
			paths = append(paths, here[:i])
		}
	}
	return paths
}

// showRefusal shows the list with the reason for a refusal, and returns any other error.
func showRefusal(c *page.Context, err error) error {
	if page.IsRefusal(err) {
		return showList(c, err)
	}
	return err
}

func switchNamespace(c *page.Context) error {
	path, err := page.ParseNamespace(c.Form("namespace"))
	if err == nil {
		err = c.SwitchNamespace(path)
	}
	if err != nil {
		return showRefusal(c, err)
	}
	return c.RedirectWithFlash(listURL, "You work in the namespace "+cmp.Or(path, "root")+" now.")
}

// create refuses an existing name, whose metadata the API would replace.
func create(c *page.Context) error {
	name := strings.Trim(strings.TrimSpace(c.Form("name")), "/")
	path := page.Path(namespacesPath, name)
	if c.Read(path, nil, nil) == nil {
		return showList(c, page.Errorf(http.StatusBadRequest, "The namespace %s exists already.", name))
	}
	if err := c.Write(path, nil, nil); err != nil {
		return showRefusal(c, err)
	}
	return c.RedirectWithFlash(listURL, "Created the namespace "+c.Namespace+name+"/.")
}
