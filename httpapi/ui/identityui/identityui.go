// Package identityui has the pages of entities and groups.
//
// Contract: lists and members are searched and paged by the API, so a page has the same size for
// any number of entities. Addresses hold IDs, which survive a change of name.
package identityui

import (
	"embed"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

var assets = []string{"identity.css"}

// kind describes entities or groups to the pages that serve both.
type kind struct {
	Noun  string // as in the paths of the API
	Title string // of the list
	URL   string // of the list
}

var (
	entities = kind{"entity", "Entities", "/ui/entities"}
	groups   = kind{"group", "Groups", "/ui/groups"}
)

func (k kind) path(id string) page.APIPath { return page.Path("identity/"+k.Noun+"/id", id) }
func (k kind) searchPath() string          { return "identity/search/" + k.Noun }
func (k kind) createPath() string          { return "identity/" + k.Noun }
func (k kind) aliasPath() string           { return "identity/" + k.Noun + "-alias" }

// crumbs leads to the list, and to one object if it is given.
func (k kind) crumbs(o *object) []page.Crumb {
	crumbs := []page.Crumb{{Label: k.Title, URL: k.URL}}
	if o != nil {
		crumbs = append(crumbs, page.Crumb{Label: o.Label(), URL: k.URL + "/" + o.ID})
	}
	return crumbs
}

var (
	needTokens = page.Need("sys/grove/tokens", "read", "sudo")
	needPrune  = page.Need(ownersPath+"/prune", "update", "sudo")
)

// Family returns the pages of this package.
func Family() page.Family {
	const entity, group = "/ui/entities/{id}", "/ui/groups/{id}"
	viewGroup := page.With(groups.read, showGroup)
	return page.Family{
		Name: "identity", Files: files,
		Funcs: map[string]any{"filter": func(field, id string) string { return fmt.Sprintf("%s == %q", field, id) }},
		Links: []page.Link{
			{
				Group: page.PeopleGroup, Label: entities.Title, URL: entities.URL, Icon: "entity",
				Needs: page.Need(entities.searchPath(), "read"), Find: entities.findMatches,
			},
			{
				Group: page.PeopleGroup, Label: groups.Title, URL: groups.URL, Icon: "group",
				Needs: page.Need(groups.searchPath(), "read"), Find: groups.findMatches,
			},
		},
		Routes: slices.Concat(entities.routes(), groups.routes(), []page.Route{
			formRoute(entities.URL+"/prune", prune),
			formRoute(personURL, addPerson),
			formRoute(entity+"/offboard", offboard),
			formRoute(entity+"/merge", page.With(entities.read, merge)),
			{Path: entity, Get: showEntity, Post: page.With(entities.read, changeEntity)},
			{Path: group, Get: viewGroup, Post: page.QueryFormOr(viewGroup, page.With(groups.read, changeGroup))},
		}),
	}
}

func (k kind) routes() []page.Route {
	return []page.Route{
		{Path: k.URL, Get: k.showList, Post: page.QueryForm(k.showList)},
		formRoute(k.URL+"/new", k.create),
		formRoute(k.URL+"/{id}/edit", page.With(k.read, k.edit)),
		formRoute(k.URL+"/{id}/delete", page.With(k.read, k.delete)),
	}
}

// formRoute returns the route of a handler that shows a form and receives it. A query form does not
// count as posted, so a preview changes nothing.
func formRoute(url string, handle page.Handler) page.Route {
	return page.Route{Path: url, Get: handle, Post: page.QueryFormOr(handle, handle)}
}

var idPattern = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// read returns the object that the address names.
func (k kind) read(c *page.Context) (*object, error) {
	o := new(object)
	err := c.Read(k.path(c.Request.PathValue("id")), nil, o)
	if page.Status(err) == http.StatusNotFound {
		return nil, page.Errorf(http.StatusNotFound, "No %s has this ID.", k.Noun)
	}
	return o, err
}

// lookUp returns the object that the criteria select. Its ID is empty if there is none.
func (k kind) lookUp(c *page.Context, criteria map[string]string) (*object, error) {
	o := new(object)
	return o, c.Write(page.Path("identity/lookup/"+k.Noun), criteria, o)
}

// find returns the object with the name or ID that a user has entered. Surrounding spaces count only
// if an object has them in its name.
func (k kind) find(c *page.Context, entered string) (*object, error) {
	text := strings.TrimSpace(entered)
	if text == "" {
		return nil, page.Errorf(http.StatusBadRequest, "Enter the name or the ID of the %s.", k.Noun)
	}
	if text != entered {
		if o, err := k.lookUp(c, map[string]string{"name": entered}); err == nil && o.ID != "" {
			return o, nil
		}
	}
	by := "name"
	if idPattern.MatchString(text) {
		by = "id"
	}
	o, err := k.lookUp(c, map[string]string{by: text})
	if err == nil && o.ID == "" {
		if alias := c.AliasLookup(text); alias != nil {
			o, err = k.lookUp(c, alias)
		}
	}
	if err == nil && o.ID == "" {
		return nil, page.Errorf(http.StatusBadRequest, "No %s has the name or ID %q.", k.Noun, text)
	}
	return o, err
}

// optional separates the error of a part that the user may not read from those that fail a page.
func optional(err error) (denied, failure error) {
	if page.Status(err) == http.StatusForbidden {
		return err, nil
	}
	return nil, err
}
