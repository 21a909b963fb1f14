// Package applicationui has the administrator's pages of the OIDC provider: clients, resources, assignments,
// scopes and providers.
//
// Contract: the secret of a client appears only in the answer to a form.
package applicationui

import (
	"embed"
	"net/url"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const home = "/ui/applications"

// Family returns the pages of this package.
func Family() page.Family {
	f := page.Family{Name: "applications", Files: files}
	for _, k := range kinds {
		link := page.Link{
			Group: page.PoliciesGroup, Label: k.Title, URL: k.URL, Icon: "application", TabOf: home,
			Needs: page.Need(k.folder+"/", "list"), Find: k.find,
		}
		if k == clients {
			link.Label, link.Tab, link.TabOf = "Applications", k.Title, ""
		}
		f.Links = append(f.Links, link)
		f.Routes = append(f.Routes,
			page.Route{Path: k.URL, Get: k.showList, Post: page.QueryForm(k.showList)},
			page.Route{Path: k.URL + "/new", Get: k.create, Post: k.create},
			page.Route{Path: k.URL + "/edit", Get: k.edit, Post: k.edit},
			page.Route{Path: k.URL + "/delete", Get: k.confirmDeletion, Post: k.delete},
		)
	}
	f.Routes = append(f.Routes, page.Route{Path: home + "/credentials", Post: showCredentials})
	return f
}

func (k *kind) path(name string) page.APIPath { return page.Path(k.folder, name) }

// EditURL returns the address of the page of an object.
func (k *kind) EditURL(name string) string { return k.URL + "/edit?name=" + url.QueryEscape(name) }

func (k *kind) crumbs() []page.Crumb { return []page.Crumb{{Label: k.Title, URL: k.URL}} }

func (k *kind) find(c *page.Context, text string) ([]page.Match, error) {
	names, err := c.List(page.Path(k.folder))
	return page.MatchNames(names, text, "OIDC "+k.Noun, k.EditURL), err
}
