// Package secrets has the pages of the KV engine: folders, secrets with their versions, and the
// editor.
//
// Contract: a value appears only in the editor and in the answer to a request for that one value,
// never in a URL, a cookie or a message. Values pass through as JSON text, so numbers keep all
// their digits. The parameter "path" names a secret as `grove kv` does, and a folder with a final
// slash.
package secrets

import (
	"embed"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

const homeURL = "/ui/secrets"

var assets = []string{"secrets.css", "values.js"}

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "secrets", Files: files,
		Links: []page.Link{{
			Group: page.SecretsGroup, Label: "Secrets", URL: homeURL, Icon: "secret",
			Needs: page.Need("sys/mounts", "read"), OrIf: seesMount, Find: findSecrets,
		}},
		Routes: []page.Route{
			{Pattern: "GET " + homeURL, Handle: showPath},
			{Pattern: "POST " + homeURL, Handle: page.QueryFormOr(showPath, openPath)},
			route("GET", "/value", sendValue),
			route("GET", "/compare", showComparison),
			{Pattern: "POST " + homeURL + "/compare", Handle: page.QueryForm(located(showComparison))},
			route("GET", "/new", showNew), route("POST", "/new", create),
			route("GET", "/edit", showEditor), route("POST", "/edit", update),
			route("GET", "/settings", editSettings), route("POST", "/settings", editSettings),
			route("GET", "/change", previewFolderChange),
			{
				Pattern: "POST " + homeURL + "/change",
				Handle:  page.QueryFormOr(located(previewFolderChange), located(runFolderChange)),
			},
			route("GET", "/action", confirmAction), route("POST", "/action", runAction),
		},
	}
}

func seesMount(c *page.Context) bool {
	return slices.ContainsFunc(c.Access().Mounts, func(m page.Mount) bool { return m.IsKV() || m.Type == "transit" })
}

func route(method, verb string, handle func(*page.Context, location) error) page.Route {
	return page.Route{Pattern: method + " " + homeURL + verb, Handle: located(handle)}
}

// located passes the location that the request names to a handler.
func located(handle func(*page.Context, location) error) func(*page.Context) error {
	return func(c *page.Context) error {
		at, err := locate(c)
		if err != nil {
			return err
		}
		return handle(c, at)
	}
}

// showPath shows the mounts, a folder or a secret.
func showPath(c *page.Context) error {
	if strings.Trim(c.Query("path"), "/") == "" {
		return showMounts(c)
	}
	at, err := locate(c)
	switch {
	case err != nil:
		return err
	case at.IsFolder():
		return showFolder(c, at)
	}
	return showSecret(c, at)
}

func showMounts(c *page.Context) error {
	var visible struct{ Secret map[string]mount }
	if err := c.Read(mountsPath, nil, &visible); err != nil {
		return err
	}
	var tops []location
	for _, path := range slices.Sorted(maps.Keys(visible.Secret)) {
		if m := visible.Secret[path]; m.isKV() {
			m.Path = path
			tops = append(tops, location{Mount: m})
		}
	}
	return c.Render(page.View{Template: "mounts", Title: "Secrets", Assets: assets, Data: struct {
		Mounts    []location
		Transit   []transitMount
		CanEnable bool
	}{tops, transitMounts(c), c.Can(page.Need("sys/mounts/secret", "update"))}})
}
