// Package certificateui has the pages that search, show and revoke the certificates of all mounts.
//
// Contract: each page makes one search. The criteria of a search reach the address only if a
// certificate matches them.
package certificateui

import (
	"embed"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates
var files embed.FS

// Addresses of pages.
const (
	listURL        = "/ui/certificates"
	certificateURL = listURL + "/certificate"
	revokeURL      = listURL + "/revoke"
)

// Paths of the API.
const (
	searchPath = "sys/grove/certificates"
	revokePath = searchPath + "/revoke"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "certificates", Files: files,
		Links: []page.Link{{
			Group: page.SecretsGroup, Label: "Certificates", URL: listURL, Icon: "certificate",
			Needs: page.Need(searchPath, "read", "sudo"),
		}},
		Routes: []page.Route{
			{Path: listURL, Get: showList, Post: page.QueryForm(showList)},
			{Path: certificateURL, Get: page.With(find, showCertificate)},
			{Path: revokeURL, Get: page.With(find, confirmRevocation), Post: revoke},
		},
	}
}
