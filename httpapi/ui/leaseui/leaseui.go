// Package leaseui has the pages that browse, renew and revoke leases, and the page of the external
// resources that wait for their removal.
//
// Contract: a page looks up at most leasesPerPage leases. A revocation starts with a dry run, and
// changes nothing if its numbers differ from those that the user has confirmed.
package leaseui

import (
	"cmp"
	"embed"
	"html/template"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

// Addresses of pages.
const (
	listURL    = "/ui/leases"
	leaseURL   = listURL + "/lease"
	revokeURL  = listURL + "/revoke"
	cleanupURL = listURL + "/cleanup"
)

// Paths of the API.
const (
	lookupPath       = "sys/leases/lookup"
	renewPath        = "sys/leases/renew"
	revokePath       = "sys/leases/revoke"
	revokePrefixPath = "sys/leases/revoke-prefix"
	countPath        = "sys/leases/count"
	queuePath        = "sys/grove/revocations"
)

var (
	needQueue = page.Need(queuePath, "read", "sudo")
	assets    = []string{"leases.css"}
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "leases", Files: files, Funcs: template.FuncMap{"folderURL": folderURL},
		Links: []page.Link{{
			Group: page.SecretsGroup, Label: "Leases", URL: listURL, Icon: "lease",
			Needs: needList(""), Or: []page.Permission{needList(tokenFolder)},
		}},
		Routes: []page.Route{
			{Path: listURL, Get: showFolder, Post: page.QueryForm(showFolder)},
			{Path: leaseURL, Get: showLease, Post: renewLease},
			{Path: revokeURL, Get: revoke, Post: revoke},
			{Path: cleanupURL, Get: showCleanup, Post: retryCleanup},
			{Path: cleanupURL + "/force", Get: confirmForce, Post: forceCleanup},
		},
	}
}

// needList returns the permission to list a prefix, which is empty or ends with a slash.
func needList(prefix string) page.Permission { return page.Need(lookupPath+"/"+prefix, "list", "sudo") }

func folderURL(prefix string) string {
	return page.URL(listURL, "prefix", prefix)
}

// folderOf returns the prefix above a lease or another prefix.
func folderOf(path string) string {
	return path[:strings.LastIndex(strings.TrimSuffix(path, "/"), "/")+1]
}

// maxCrumbs bounds the work for an address with very many slashes.
const maxCrumbs = 8

// crumbsAbove links to the nearest folders above a path, if the user may list them.
func crumbsAbove(c *page.Context, path string) (crumbs []page.Crumb) {
	var needs []page.Permission
	var all []page.Crumb
	for path != "" && len(all) < maxCrumbs {
		path = folderOf(path)
		label := strings.TrimSuffix(path[len(folderOf(path)):], "/")
		if path == "" {
			label = "Leases"
		}
		all = append(all, page.Crumb{Label: label, URL: folderURL(path)})
		needs = append(needs, needList(cmp.Or(path, tokenFolder)))
	}
	for i, allowed := range c.CanEach(needs...) {
		if allowed {
			crumbs = append([]page.Crumb{all[i]}, crumbs...)
		}
	}
	return crumbs
}
