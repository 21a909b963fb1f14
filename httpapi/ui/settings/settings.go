// Package settings has the pages that manage token roles, login methods, lease engines, audit
// devices, gateways and notices.
//
// Contract: the pages know no engine. Tabs, forms, help texts and the consequences of a deletion
// come from sys/grove/schema, so a new engine or field needs no change here. See ownPages for the
// objects that need more than a form.
//
// A URL names an area and a verb in its path. Its query selects a collection by "mount" and "tab",
// and an object by "name".
package settings

import (
	"embed"
	"html/template"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/form"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

// area is an entry of the navigation.
type area struct {
	Link   page.Link
	table  string // the path below sys/ that lists the mounts, devices or other objects
	prefix string // starts the API paths of the mounts
	// schema describes the objects below table if these are neither mounts nor devices.
	schema *engine.Schema
}

var (
	tokenRoles = &area{table: "auth", prefix: "auth/", Link: page.Link{
		Group: page.TokensGroup, Label: "Token roles", URL: "/ui/token-roles", Icon: "role",
		Needs: page.Need("auth/token/roles/", "list"),
	}}
	loginMethods = &area{table: "auth", prefix: "auth/", Link: page.Link{
		Group: page.PeopleGroup, Label: "Login methods", URL: "/ui/login-methods", Icon: "login",
		Needs: page.Need("sys/auth", "read"), OrIf: managesLoginMethod,
	}}
	secretsEngines = &area{table: "mounts", Link: page.Link{
		Group: page.SecretsGroup, Label: "Secrets engines", URL: "/ui/lease-engines", Icon: "engine",
		Needs: page.Need("sys/mounts", "read"), OrIf: managesEngine, TabOf: "/ui/secrets",
	}}
	auditDevices = &area{table: "audit", Link: page.Link{
		Group: page.OperationsGroup, Label: "Audit devices", URL: "/ui/audit-devices", Icon: "audit",
		Needs: page.Need("sys/audit", "read", "sudo"),
	}}
)

// Family returns the pages of this package.
func Family() page.Family {
	f := page.Family{Name: "settings", Files: files, Funcs: template.FuncMap{"label": form.Label}}
	for _, a := range []*area{tokenRoles, loginMethods, secretsEngines, auditDevices, gateways, notices} {
		link := a.Link
		link.Find = a.findObjects
		f.Links = append(f.Links, link)
		list := page.With(a.findCollection, showCollection)
		f.Routes = append(f.Routes,
			page.Route{Path: a.Link.URL, Get: list, Post: page.QueryForm(list)},
			a.route("/new", showNew, create),
			a.route("/edit", showObject, update),
			a.route("/delete", confirmDeletion, deleteObject),
			a.route("/action", confirmAction, runAction),
		)
	}
	return f
}

func (a *area) route(verb string, get, post func(*page.Context, *collection) error) page.Route {
	return page.Route{
		Path: a.Link.URL + verb, Get: page.With(a.findCollection, get), Post: page.With(a.findCollection, post),
	}
}

// tablePath returns the path that enables, tunes and disables the area's mounts or devices.
func (a *area) tablePath() page.APIPath {
	if a == secretsEngines {
		return page.Path("sys", a.table)
	}
	return page.Path("sys/" + a.table).Sudo()
}

// tableNeed returns the permission for an operation on a path below tablePath.
func (a *area) tableNeed(path page.APIPath, capability string) page.Permission {
	if a == secretsEngines {
		return page.Need(path.String(), capability)
	}
	return page.Need(path.String(), capability, "sudo")
}
