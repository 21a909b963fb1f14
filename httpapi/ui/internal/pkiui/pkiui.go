// Package pkiui has the pages of a PKI mount that need more than a generated form: its issuers, and
// the requests for certificates. Package settings has its roles and its configuration.
//
// Contract: no page shows the key of a CA. The key of a new certificate appears only in the answer to
// the form that has asked for it.
package pkiui

import (
	"cmp"
	"embed"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/internal/dependents"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const (
	enginesURL = "/ui/lease-engines"
	home       = enginesURL + "/pki"
)

// Family returns the pages of this package.
func Family() page.Family {
	routes := []page.Route{
		route("GET", "", showIssuers),
		route("GET", "/default", confirmDefaultIssuer), route("POST", "/default", setDefaultIssuer),
	}
	for _, t := range tasks {
		routes = append(routes, route("GET", t.Verb, t.serve), route("POST", t.Verb, t.serve))
	}
	return page.Family{Name: "pkiui", Files: files, Routes: routes}
}

// mount is the path of a PKI mount, without the final slash.
type mount string

func route(method, verb string, handle func(*page.Context, mount) error) page.Route {
	return page.Route{Pattern: method + " " + home + verb, Handle: func(c *page.Context) error {
		name := c.Query("mount")
		// A prepared link must not make a form write a private key to another engine, such as KV.
		if !slices.ContainsFunc(c.Access().Mounts, func(m page.Mount) bool { return m.Path == name+"/" && m.Type == "pki" }) {
			return page.Errorf(http.StatusNotFound, "No PKI engine that your token may use is enabled at %s/.", name)
		}
		return handle(c, mount(name))
	}}
}

// URL returns the address of a page of this package.
func (m mount) URL(verb string) string { return home + verb + "?mount=" + url.QueryEscape(string(m)) }

// SettingsURL returns the address of a generated page about a tab of the mount.
func (m mount) SettingsURL(verb, tab string) string {
	return enginesURL + verb + "?" + url.Values{"mount": {string(m)}, "tab": {tab}}.Encode()
}

func (m mount) path(below string) page.APIPath {
	return page.Path("").JoinNested(string(m) + "/" + below)
}

// render shows a page. Without a title, it is the mount's own page.
func (m mount) render(c *page.Context, v page.View) error {
	v.Crumbs, v.Assets = []page.Crumb{{Label: "Secrets engines", URL: enginesURL}}, []string{"pki.css"}
	if v.Title == "" {
		v.Title = string(m)
	} else {
		v.Crumbs = append(v.Crumbs, page.Crumb{Label: string(m), URL: m.URL("")})
	}
	return c.Render(v)
}

// issuer is an entry of the list of issuers.
type issuer struct {
	ID              string    `json:"-"`
	Name            string    `json:"issuer_name"`
	KeyID           string    `json:"key_id"`
	IsDefault       bool      `json:"is_default"`
	NotAfter        time.Time `json:"not_after"`
	Subject, Issuer string
	Revoked         bool

	CanRead, Expired bool `json:"-"`
}

// issuersPage is the dot of issuers.html.
type issuersPage struct {
	Mount   mount
	Issuers []issuer
	Tasks   []*task // those that the user may do, apart from issueTask

	CanIssue, CanSetDefault, CanDisable, CanSearch bool
}

func showIssuers(c *page.Context, m mount) (err error) {
	p := issuersPage{Mount: m, CanIssue: len(usableRoles(c, m)) > 0}
	if p.Issuers, err = listIssuers(c, m); err != nil {
		return err
	}
	needs := []page.Permission{
		page.Need(m.path("config/issuers").String(), "update"), page.Need("sys/mounts/"+string(m), "delete"),
		page.Need("sys/grove/certificates", "read", "sudo"),
	}
	for _, t := range caTasks {
		needs = append(needs, page.Need(m.path(t.path).String(), "update"))
	}
	for _, i := range p.Issuers {
		needs = append(needs, page.Need(m.path("issuer/"+i.ID).String(), "read"))
	}
	can := c.CanEach(needs...)
	p.CanSetDefault, p.CanDisable, p.CanSearch, can = can[0], can[1], can[2], can[3:]
	for n, t := range caTasks {
		if can[n] && (len(p.Issuers) > 0 || !t.needsIssuer) {
			p.Tasks = append(p.Tasks, t)
		}
	}
	for n := range p.Issuers {
		p.Issuers[n].CanRead = can[len(caTasks)+n]
	}
	return m.render(c, page.View{Template: "issuers", Data: p})
}

// listIssuers returns the default issuer first, and then the others by their end.
func listIssuers(c *page.Context, m mount) (issuers []issuer, err error) {
	rs, err := c.Call(page.Call{Method: "LIST", Path: m.path("issuers")})
	if page.Status(err) == http.StatusNotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var data struct {
		Info map[string]issuer `json:"key_info"`
	}
	err = rs.Decode(&data)
	for _, id := range slices.Sorted(maps.Keys(data.Info)) {
		i := data.Info[id]
		i.ID, i.Expired = id, i.NotAfter.Before(time.Now())
		issuers = append(issuers, i)
	}
	rank := map[bool]int{true: 0, false: 1}
	slices.SortStableFunc(issuers, func(a, b issuer) int {
		return cmp.Or(rank[a.IsDefault]-rank[b.IsDefault], b.NotAfter.Compare(a.NotAfter))
	})
	return issuers, err
}

func confirmDefaultIssuer(c *page.Context, m mount) error {
	return m.render(c, page.View{Template: "default", Title: "Replace the default issuer?", Data: struct {
		Mount              mount
		Issuer, Dependents string
	}{m, c.Query("issuer"), dependents.Of(c, string(m), "default")}})
}

func setDefaultIssuer(c *page.Context, m mount) error {
	if err := c.Write(m.path("config/issuers"), map[string]string{"default": c.Form("issuer")}, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(m.URL(""), "The default issuer is changed.")
}
