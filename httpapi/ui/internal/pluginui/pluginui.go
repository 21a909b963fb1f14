// Package pluginui has the page of the plugin catalog.
//
// Contract: the page registers nothing, because an operator must first put the binary on the nodes.
package pluginui

import (
	"embed"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates
var files embed.FS

const (
	pluginsURL  = "/ui/plugins"
	pluginsPath = "sys/grove/plugins"
	mountsPath  = "sys/grove/plugin-mounts"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "plugins", Files: files,
		Links: []page.Link{{
			Group: page.SecretsGroup, Label: "Plugins", URL: pluginsURL, Icon: "engine",
			Needs: page.Need(pluginsPath, "read", "sudo"),
		}},
		Routes: []page.Route{{Path: pluginsURL, Get: showCatalog}},
	}
}

// catalog is the data of the page.
type catalog struct {
	wire.PluginList
	Mounts []struct {
		Path       string
		Unanswered int `json:"unanswered_intents"`
	}
}

func showCatalog(c *page.Context) error {
	var list catalog
	if err := c.Read(page.Path(pluginsPath).Sudo(), nil, &list.PluginList); err != nil {
		return err
	}
	if c.Can(page.Need(mountsPath, "read", "sudo")) {
		if err := c.Read(page.Path(mountsPath).Sudo(), nil, &list); err != nil {
			return err
		}
	}
	return c.Render(page.View{Template: "catalog", Title: "Plugins", Data: &list})
}
