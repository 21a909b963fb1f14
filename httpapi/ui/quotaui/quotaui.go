// Package quotaui has the pages of quotas: a list of all of them, and a form for each quota and for
// the settings of rate limits.
//
// Contract: the API validates all values. A form sends only the fields that the user has changed.
package quotaui

import (
	"embed"
	"net/http"
	"net/url"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

const (
	listURL    = "/ui/quotas"
	quotasPath = "sys/quotas"
)

var crumbs = []page.Crumb{{Label: "Quotas", URL: listURL}}

// quotaType describes the pages of one type of quotas.
type quotaType struct {
	Segment string // below quotasPath and listURL
	Title   string
	Noun    string
	Purpose string // one sentence for an empty list
	Columns []column
	layout
}

// column shows a value in the list, after the name and the path.
type column struct {
	Title string
	Text  func(quota fields) string
}

var types = []*quotaType{
	rateLimits,
	leaseCounts,
}

// Family returns the pages of this package.
func Family() page.Family {
	f := page.Family{
		Name: "quotaui", Files: files,
		Links: []page.Link{{
			Group: page.CustomersGroup, Label: "Quotas", URL: listURL, Icon: "gauge",
			Needs: page.Need(rateLimits.path().String()+"/", "list"),
		}},
		Routes: []page.Route{
			{Path: listURL, Get: showList, Post: page.QueryForm(showList)},
			{Path: listURL + "/config", Get: editConfig, Post: editConfig},
		},
	}
	for _, t := range types {
		f.Routes = append(f.Routes,
			page.Route{Path: t.URL() + "/new", Get: t.showNew, Post: t.create},
			page.Route{Path: t.URL() + "/edit", Get: t.edit, Post: t.edit},
			page.Route{Path: t.URL() + "/delete", Get: t.confirmDeletion, Post: t.delete},
		)
	}
	return f
}

// URL starts the addresses of the type's pages.
func (t *quotaType) URL() string { return listURL + "/" + t.Segment }

func (t *quotaType) path() page.APIPath { return page.Path(quotasPath, t.Segment) }

// table is the list of one type.
type table struct {
	Type      *quotaType
	Listing   catalog.Listing
	Rows      []row
	CanCreate bool
	Err       error // the user may not list this type
}

type row struct {
	Name, Path, Role string
	Cells            []string // nil if the user may not read the quota
}

func showList(c *page.Context) error {
	var tables []table
	total, matches := 0, 0
	for _, t := range types {
		tab, err := t.readTable(c)
		if err != nil {
			return err
		}
		tables, total, matches = append(tables, tab), total+tab.Listing.Total, matches+tab.Listing.Matches
	}
	return c.Render(page.View{Template: "list", Title: "Quotas", Found: matches > 0, Data: map[string]any{
		"Tables": tables, "Search": c.Query("search"), "Searchable": total > 10,
		"CanConfigure": c.Can(page.Need(configPath.String(), "read")),
	}})
}

func (t *quotaType) readTable(c *page.Context) (table, error) {
	var list struct {
		Keys []string
		Info map[string]fields `json:"key_info"`
	}
	tab := table{Type: t, CanCreate: catalog.CanCreate(c, t.path())}
	switch err := c.Read(t.path(), url.Values{"list": {"true"}}, &list); page.Status(err) {
	case 0, http.StatusNotFound:
	case http.StatusForbidden:
		tab.Err = err
	default:
		return tab, err
	}
	tab.Listing = catalog.NewListing(c, list.Keys)
	for _, name := range tab.Listing.Names {
		r := row{Name: name}
		if q := list.Info[name]; q != nil {
			r.Path, r.Role = q.text("path"), q.text("role")
			for _, col := range t.Columns {
				r.Cells = append(r.Cells, col.Text(q))
			}
		}
		tab.Rows = append(tab.Rows, r)
	}
	return tab, nil
}
