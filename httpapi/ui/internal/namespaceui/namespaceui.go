// Package namespaceui has the pages that list, create, limit, lock and delete namespaces, and switch between them.
//
// Contract: the list also renders if the session's namespace is locked or gone, so that the user can leave it.
// The key of a lock appears once, and never in an address.
package namespaceui

import (
	"cmp"
	"embed"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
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
			Group: page.PeopleGroup, Label: "Namespaces", URL: listURL, Icon: "folder",
			Needs: page.Need(namespacesPath+"/", "list"),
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
type child struct {
	ID, Path string
	Locked   bool
	Metadata map[string]string `json:"custom_metadata"`
	Name     string            `json:"-"`
}

// list is the dot of list.html.
type list struct {
	Here      string
	Ancestors []string // that the token reaches, outermost first
	Children  []child
	Count     int
	Limits    []limitRow // of Here; nil if it has none, or the token may not read them
	CanCreate bool
	ListErr   error
	Err       error // of a form
}

func showList(c *page.Context, refused error) error {
	l := &list{Here: c.Namespace, Ancestors: ancestors(c.Session.Home, c.Namespace), Err: refused}
	var answer struct {
		Keys []string
		Info map[string]child `json:"key_info"`
	}
	// An unknown namespace and an empty list both get 404, and only the second has no message.
	rs, err := c.Call(page.Call{Method: "LIST", Path: page.Path(namespacesPath + "/")})
	switch {
	case err == nil:
		err = rs.Decode(&answer)
	case page.Status(err) == http.StatusNotFound && !strings.Contains(err.Error(), "namespace not found"):
		err = nil
	}
	if l.ListErr = err; err != nil && !page.IsRefusal(err) {
		return err
	}
	if l.Here != "" && c.Can(page.Need(limitsPath, "read")) {
		l.Limits, _ = readLimits(c, "") // the list must render without them
	}
	slices.Sort(answer.Keys)
	for _, key := range answer.Keys[:min(len(answer.Keys), maxRows)] {
		row := answer.Info[key]
		row.Name = strings.TrimSuffix(key, "/")
		l.Children = append(l.Children, row)
	}
	l.Count, l.CanCreate = len(answer.Keys), err == nil && c.Can(page.Need(namespacesPath+"/new", "update"))
	return c.Render(page.View{
		Template: "list", Title: "Namespaces", Data: l, Status: cmp.Or(page.Status(refused), page.Status(err)),
	})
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
