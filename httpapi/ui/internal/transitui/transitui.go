// Package transitui has the page of a transit key: its versions and settings, and forms that encrypt
// and decrypt with it. Package settings lists, creates and deletes the keys.
//
// Contract: a plaintext appears only in the answer to the form that has asked for it, never in a URL, a
// cookie or a message. The parameters "mount" and "name" select the key.
package transitui

import (
	"embed"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const (
	enginesURL = "/ui/lease-engines"
	keyURL     = enginesURL + "/transit"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{Name: "transitui", Files: files, Routes: []page.Route{
		{Path: keyURL, Get: page.With(locate, showKey)},
		{Path: keyURL + "/encrypt", Post: page.With(locate, encrypt)},
		{Path: keyURL + "/decrypt", Post: page.With(locate, decrypt)},
		{Path: keyURL + "/rotate", Get: page.With(locate, confirmRotation), Post: page.With(locate, rotate)},
		{Path: keyURL + "/config", Get: page.With(locate, configure), Post: page.With(locate, configure)},
	}}
}

// location names a key.
type location struct{ Mount, Name string }

// locate refuses a mount of another type, to which a prepared link could make the forms send a plaintext.
func locate(c *page.Context) (location, error) {
	at := location{c.Query("mount"), c.Query("name")}
	if !slices.ContainsFunc(c.Access().Mounts, func(m page.Mount) bool {
		return m.Type == "transit" && strings.TrimSuffix(m.Path, "/") == at.Mount
	}) {
		return at, page.Errorf(http.StatusNotFound, "No transit engine that your token may use is enabled at %s/.", at.Mount)
	}
	return at, nil
}

// URL returns the address of a page about the key.
func (at location) URL(verb string) string {
	return keyURL + verb + "?" + url.Values{"mount": {at.Mount}, "name": {at.Name}}.Encode()
}

// DeleteURL returns the address of the page that deletes the key.
func (at location) DeleteURL() string {
	return enginesURL + "/delete?" + url.Values{"mount": {at.Mount}, "tab": {"keys"}, "name": {at.Name}}.Encode()
}

// path returns the API path of the key below a first segment, such as "encrypt".
func (at location) path(segment string) page.APIPath {
	return page.Path("").JoinNested(at.Mount).Join(segment, at.Name)
}

// render shows a page about the key. Without a title, it is the key's own page.
func (at location) render(c *page.Context, v page.View) error {
	v.Assets, v.Crumbs = []string{"transit.css"}, []page.Crumb{
		{Label: "Secrets engines", URL: enginesURL},
		{Label: at.Mount, URL: enginesURL + "?" + url.Values{"mount": {at.Mount}}.Encode()},
	}
	if v.Title == "" {
		v.Title = at.Name
	} else {
		v.Crumbs = append(v.Crumbs, page.Crumb{Label: at.Name, URL: at.URL("")})
	}
	return c.Render(v)
}
