// Package camount has what the pages of PKI and SSH mounts share, and the page that replaces their
// default issuer.
//
// Contract: a handler gets only a mount of its own engine.
package camount

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

const enginesURL = "/ui/lease-engines"

// Engine is a secrets engine with certificate authorities.
type Engine struct {
	Type      string
	Verifiers string // the parties that must trust its issuers, as the start of a sentence
}

// The engines.
var (
	PKI = Engine{Type: "pki", Verifiers: "Clients"}
	SSH = Engine{Type: "ssh", Verifiers: "Hosts"}
)

// Mount is a mount of an Engine.
type Mount struct {
	Engine
	Name string // its path, without the final slash
}

// Route returns the route of a page about the mount that the query names.
// A page without a form has a nil post.
func (e Engine) Route(verb string, get, post func(*page.Context, Mount) error) page.Route {
	route := page.Route{Path: enginesURL + "/" + e.Type + verb, Get: page.With(e.findMount, get)}
	if post != nil {
		route.Post = page.With(e.findMount, post)
	}
	return route
}

func (e Engine) findMount(c *page.Context) (Mount, error) {
	name := c.Query("mount")
	// A prepared link must not make a form write a private key to another engine, such as KV.
	if !slices.ContainsFunc(c.Access().Mounts, func(m page.Mount) bool { return m.Path == name+"/" && m.Type == e.Type }) {
		return Mount{}, page.Errorf(http.StatusNotFound,
			"No %s engine that your token may use is enabled at %s/.", strings.ToUpper(e.Type), name)
	}
	return Mount{e, name}, nil
}

// URL returns the address of a page of Engine.Route.
func (m Mount) URL(verb string) string {
	return enginesURL + "/" + m.Type + verb + "?mount=" + url.QueryEscape(m.Name)
}

// SettingsURL returns the address of a generated page about a tab of the mount.
func (m Mount) SettingsURL(verb, tab string) string {
	return enginesURL + verb + "?" + url.Values{"mount": {m.Name}, "tab": {tab}}.Encode()
}

// Path returns an API path below the mount.
func (m Mount) Path(below string) page.APIPath { return page.Path("").JoinNested(m.Name + "/" + below) }

// Render shows a page with the style sheet of the engine. Without a title, it is the mount's own page.
func (m Mount) Render(c *page.Context, v page.View) error {
	v.Crumbs, v.Assets = m.crumbs(), []string{m.Type + ".css"}
	if v.Title == "" {
		v.Title, v.Crumbs = m.Name, v.Crumbs[:1]
	}
	return c.Render(v)
}

func (m Mount) crumbs() []page.Crumb {
	return []page.Crumb{{Label: "Secrets engines", URL: enginesURL}, {Label: m.Name, URL: m.URL("")}}
}
