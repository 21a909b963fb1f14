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
			Needs: page.Need("sys/mounts", "read"), OrIf: seesMount, Find: findSecrets, Tab: "Stored secrets",
		}},
		Routes: []page.Route{
			{Path: homeURL, Get: showPath, Post: page.QueryFormOr(showPath, openPath)},
			{Path: homeURL + "/value", Get: located(sendValue)},
			{Path: homeURL + "/compare", Get: located(showComparison), Post: page.QueryForm(located(showComparison))},
			{Path: homeURL + "/new", Get: located(showNew), Post: located(create)},
			{Path: homeURL + "/edit", Get: located(showEditor), Post: located(update)},
			{Path: homeURL + "/settings", Get: located(editSettings), Post: located(editSettings)},
			{
				Path: homeURL + "/change", Get: located(previewFolderChange),
				Post: page.QueryFormOr(located(previewFolderChange), located(runFolderChange)),
			},
			{Path: homeURL + "/action", Get: located(confirmAction), Post: located(runAction)},
		},
	}
}

func seesMount(c *page.Context) bool {
	return slices.ContainsFunc(c.Access().Mounts, func(m page.Mount) bool { return m.IsKV() || m.Type == "transit" })
}

// located passes the location that the request names to a handler.
func located(handle func(*page.Context, location) error) func(*page.Context) error {
	return page.With(locate, handle)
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
	var visible struct{ Secret map[string]page.Mount }
	if err := c.Read(mountsPath, nil, &visible); err != nil {
		return err
	}
	var tops []location
	for _, path := range slices.Sorted(maps.Keys(visible.Secret)) {
		if m := visible.Secret[path]; m.IsKV() {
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
