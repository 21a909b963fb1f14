// Package sshui has the pages of an SSH mount that need more than a generated form: its issuers, and
// the signing of a key. Package settings has its roles.
//
// Contract: no page shows a private key, and none generates one for a user.
package sshui

import (
	"embed"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const (
	enginesURL = "/ui/lease-engines"
	home       = enginesURL + "/ssh"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{Name: "sshui", Files: files, Routes: []page.Route{
		route("GET", "", showIssuers),
		route("GET", "/default", confirmDefaultIssuer), route("POST", "/default", setDefaultIssuer),
		route("GET", "/issuer", addIssuer), route("POST", "/issuer", addIssuer),
		route("GET", "/sign", signKey), route("POST", "/sign", signKey),
	}}
}

// mount is the path of an SSH mount, without the final slash.
type mount string

func route(method, verb string, handle func(*page.Context, mount) error) page.Route {
	return page.Route{Pattern: method + " " + home + verb, Handle: func(c *page.Context) error {
		name := c.Query("mount")
		// The forms must not write to an engine of another type, such as KV.
		isSSH := func(m page.Mount) bool { return m.Path == name+"/" && m.Type == "ssh" }
		if !slices.ContainsFunc(c.Access().Mounts, isSSH) {
			return page.Errorf(http.StatusNotFound, "No SSH engine that your token may use is enabled at %s/.", name)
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

func (m mount) path(segments ...string) page.APIPath {
	return page.Path("").JoinNested(string(m)).Join(segments...)
}

// render shows a page. Without a title, it is the mount's own page.
func (m mount) render(c *page.Context, v page.View) error {
	v.Crumbs, v.Assets = []page.Crumb{{Label: "Secrets engines", URL: enginesURL}}, []string{"ssh.css"}
	if v.Title == "" {
		v.Title = string(m)
	} else {
		v.Crumbs = append(v.Crumbs, page.Crumb{Label: string(m), URL: m.URL("")})
	}
	return c.Render(v)
}

// isRefusal reports whether the user can do something about an error.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*page.Error](err)
	return ok && e.Status < http.StatusInternalServerError
}
