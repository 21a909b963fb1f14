package settings

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

// collection is a set of objects with one schema. It is a table of mounts or audit devices, the
// gateways, the notices, or one tab of a mount's page, such as its roles.
type collection struct {
	Area   *area
	Mount  *mount // nil unless the collection is a tab
	Tab    string
	Schema *engine.Schema
	Single bool // the collection is one object without a name, such as a configuration

	path        page.APIPath
	nestedNames bool // names may have slashes and any printable character
}

// IsTable reports whether the objects are mounts or audit devices.
func (col *collection) IsTable() bool { return col.Mount == nil && col.Area.schema == nil }

func (col *collection) holdsMounts() bool { return col.IsTable() && col.Area != auditDevices }

// HasTabs reports whether the collection appears on the page of its mount.
func (col *collection) HasTabs() bool { return col.Mount != nil && col.Area != tokenRoles }

// Title returns the heading of the collection, such as "Static roles".
func (col *collection) Title() string {
	if col.Single {
		return form.Label(col.Schema.Noun)
	}
	return form.Label(col.Schema.Noun) + "s"
}

// CreateVerb returns the word for adding an object.
func (col *collection) CreateVerb() string {
	if col.IsTable() {
		return "Enable"
	}
	return "Create"
}

// DeleteVerb returns the word for removing an object.
func (col *collection) DeleteVerb() string {
	if col.IsTable() {
		return "Disable"
	}
	return "Delete"
}

// URL returns the address of a page about the collection. params are pairs of a key and a value.
func (col *collection) URL(verb string, params ...string) string {
	if col.HasTabs() {
		params = append(params, "mount", col.Mount.Name, "tab", col.Tab)
	}
	return page.URL(col.Area.Link.URL+verb, params...)
}

// ObjectURL returns the address of an object's page.
func (col *collection) ObjectURL(name string) string {
	switch {
	case col.Single:
		return col.URL("")
	case col.holdsMounts():
		return col.URL("", "mount", name)
	}
	return col.URL(cmp.Or(col.ownPage(), "/edit"), "name", name)
}

// ownPages has the verbs of the objects that another family shows, by the type and the tab of the mount.
var ownPages = map[[2]string]string{{"transit", "keys"}: "/transit"}

func (col *collection) ownPage() string {
	if !col.HasTabs() {
		return ""
	}
	return ownPages[[2]string{col.Mount.Type, col.Tab}]
}

// ObjectPath returns the API path of an object whose name has passed checkName.
func (col *collection) ObjectPath(name string) page.APIPath {
	if col.Single {
		return col.path
	}
	return col.path.JoinNested(name)
}

// CreatesTokens reports whether the objects are token roles. A policy for their users needs another
// path than ObjectPath, which would let them rewrite the role.
func (col *collection) CreatesTokens() bool {
	return strings.TrimSuffix(col.path.String(), "/") == "auth/token/roles"
}

// describe names an object in a sentence.
func (col *collection) describe(name string) string {
	if col.Single {
		return "the " + col.Schema.Noun
	}
	return col.Schema.Noun + " " + name
}

// plainName matches a variable of engine.Path.Pattern that has one segment.
var plainName = regexp.MustCompile(`^\w([\w.-]*\w)?$`)

// checkName refuses the names that would select another route, or none.
func (col *collection) checkName(name string) error {
	switch {
	case col.Single:
	case !col.nestedNames && !plainName.MatchString(name):
		return page.Errorf(http.StatusBadRequest,
			"A name consists of letters, digits and underscores, with dashes and dots only inside.")
	case slices.ContainsFunc(strings.Split(name, "/"), func(s string) bool { return s == "" || s == "." || s == ".." }):
		return page.Errorf(http.StatusBadRequest,
			`A name, and each part between its slashes, must not be empty, "." or "..".`)
	case col.holdsMounts() && strings.HasSuffix(name, "/"+tuneTab):
		return page.Errorf(http.StatusBadRequest,
			"A path must not end with /tune, which names the settings of another mount.")
	}
	return nil
}

// need returns the permission for an operation on an object.
func (col *collection) need(name, capability string) page.Permission {
	if col.Mount == nil || col.Tab == tuneTab {
		return col.Area.tableNeed(col.ObjectPath(name), capability)
	}
	return page.Need(col.ObjectPath(name).String(), capability)
}

// read returns the data of an object. It is nil for a single object that was never written.
func (col *collection) read(c *page.Context, name string) (data map[string]any, err error) {
	if err := col.checkName(name); err != nil {
		return nil, err
	}
	if col.IsTable() {
		var entries table
		entries, _, err = col.Area.readTable(c)
		data = entries[name]
	} else if err = c.Read(col.ObjectPath(name), nil, &data); page.Status(err) == http.StatusNotFound {
		err = nil
	}
	if err == nil && data == nil && !col.Single {
		err = page.Errorf(http.StatusNotFound, "There is no %s.", col.describe(name))
	}
	return data, err
}

// render shows a page about the collection. Without a title, it is the collection's own page.
func (col *collection) render(c *page.Context, v page.View) error {
	trail := []page.Crumb{{Label: col.Area.Link.Label, URL: col.Area.Link.URL}}
	if col.HasTabs() {
		trail = append(trail, page.Crumb{Label: col.Mount.Name, URL: col.URL("")})
	}
	if last := len(trail) - 1; v.Title == "" {
		v.Title, trail = trail[last].Label, trail[:last]
	}
	v.Crumbs, v.Assets = trail, []string{"settings.css"}
	return c.Render(v)
}

// listView is the data of list.html.
type listView struct {
	Collection *collection
	Listing    catalog.Listing
	Entries    table
	Summaries  map[string]*summary // of gateways or notices
	Incomplete string              // the permission that a complete table needs
	CanCreate  bool
	Err        error
}

// ownLists has the verbs of the tabs that another family shows, by the type and the tab of the mount.
var ownLists = map[[2]string]string{{"pki", "issuer"}: "/pki", {"ssh", "issuer"}: "/ssh"}

func showCollection(c *page.Context, col *collection) error {
	if col.HasTabs() && ownLists[[2]string{col.Mount.Type, col.Tab}] != "" {
		return c.Redirect(col.URL(ownLists[[2]string{col.Mount.Type, col.Tab}]))
	}
	if col.Single {
		return showObject(c, col)
	}
	v := listView{Collection: col, CanCreate: catalog.CanCreate(c, col.path)}
	var names []string
	if col.IsTable() {
		var complete bool
		if v.Entries, complete, v.Err = col.Area.readTable(c); !complete {
			v.Incomplete = page.Need(col.path.String(), "read").Explain()
		}
		names = slices.Collect(maps.Keys(v.Entries))
	} else {
		names, v.Err = c.List(col.path)
	}
	v.Listing = catalog.NewListing(c, names)
	if col.Area.schema != nil {
		v.Summaries = col.readSummaries(c, v.Listing.Names)
	}
	return col.render(c, page.View{Template: "list", Data: v, Status: page.Status(v.Err), Found: v.Listing.Matches > 0})
}
