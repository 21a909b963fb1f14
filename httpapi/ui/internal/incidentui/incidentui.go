// Package incidentui has the page that shows, contains and ends what a stolen login has made.
//
// Contract: only the name of an existing incident reaches the address. A pasted token is never sent back
// to the browser, which gets its accessor.
package incidentui

import (
	"embed"
	"html/template"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

//go:embed templates
var files embed.FS

const pageURL = "/ui/incidents"

// Paths of the API.
const (
	descendantsPath = "sys/grove/descendants"
	incidentsPath   = "sys/grove/incidents"
)

// Family returns the page of this package.
func Family() page.Family {
	return page.Family{
		Name: "incidents", Files: files, Funcs: template.FuncMap{"credentials": wire.CountsText},
		Links: []page.Link{{
			Group: page.PeopleGroup, Label: "Incidents", URL: pageURL, Icon: "alert",
			Needs: page.Need(descendantsPath, "update", "sudo"),
		}},
		Routes: []page.Route{{Path: pageURL, Get: serve, Post: serve}},
	}
}
