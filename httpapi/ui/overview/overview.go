// Package overview serves the start page, which shows the cluster.
package overview

import (
	"embed"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "overview", Files: files,
		Links:  []page.Link{{Label: "Cluster", URL: page.Home, Icon: "cluster"}},
		Routes: []page.Route{{Pattern: "GET /ui/{$}", Handle: showCluster, WithoutQuorum: true}},
	}
}

func showCluster(c *page.Context) error {
	return c.Render(page.View{Template: "cluster", Title: "Cluster", Data: c.Node})
}
