// Package tokenui has the pages that find tokens, draw their trees, and revoke, lock or renew them.
//
// Contract: showing a page scans the forest at most once, and the size of a page does not grow with
// the number of tokens. An action starts with a dry run, and changes nothing if the number of
// tokens differs from the one that the user has confirmed. No action takes a plain text.
package tokenui

import (
	"embed"
	"fmt"
	"html/template"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

//go:embed templates assets
var files embed.FS

// Paths of the API.
const (
	tokensPath = "sys/grove/tokens"
	locksPath  = "sys/grove/locks/"
)

// Addresses of pages.
const (
	tokensURL = "/ui/tokens"
	treesURL  = "/ui/trees"
	locksURL  = "/ui/locks"
	selfURL   = "/ui/tokens/self"
)

var (
	needSearch    = page.Need(tokensPath, "read", "sudo")
	needTester    = page.Need("sys/grove/explain", "update")
	needListLocks = page.Need(locksPath, "list", "sudo")
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "tokens", Files: files,
		Funcs: template.FuncMap{
			"condition": condition, "metaField": metaField, "subtree": subtreeFilter,
			"seconds": func(n int64) string { return page.Duration(time.Duration(n) * time.Second) },
		},
		Links: []page.Link{
			{
				Group: page.TokensGroup, Label: "Tokens", URL: tokensURL, Icon: "search", Needs: needSearch,
				Find: findTokens, Tab: "Table",
			},
			{Group: page.TokensGroup, Label: "Trees", URL: treesURL, Icon: "tree", Needs: needSearch, TabOf: tokensURL},
			{Group: page.TokensGroup, Label: "Locks", URL: locksURL, Icon: "lock", Needs: needListLocks},
			{
				Group: page.TokensGroup, Label: "My token", URL: selfURL, Icon: "token",
				OrIf: func(c *page.Context) bool { return c.Namespace == "" }, // the page needs the token's lineage
			},
		},
		Routes: routes(),
	}
}

func routes() []page.Route {
	revoke := withFilterForm(serveAction(revocation{}))
	lock := withFilterForm(serveAction(lockCreation{}))
	renew := withFilterForm(serveAction(renewal{}))
	return []page.Route{
		{Path: "/ui/tokens", Get: withSearchForm(showTable), Post: withSearchForm(showTable)},
		{Path: "/ui/tokens/export", Get: withSearchForm(exportTokens)},
		{Path: "/ui/tokens/selection", Post: actOnSelection},
		{Path: "/ui/tokens/{accessor}", Get: showToken},
		{Path: "/ui/tokens/revoke", Get: revoke, Post: revoke},
		{Path: "/ui/tokens/lock", Get: lock, Post: lock},
		{Path: "/ui/tokens/renew", Get: renew, Post: renew},
		{Path: rotateURL, Get: serveRotation, Post: serveRotation},
		{Path: "/ui/trees", Get: withSearchForm(showTrees), Post: withSearchForm(showTrees)},
		{Path: "/ui/trees/{accessor}", Get: showTree},
		{Path: budgetsURL + "{id}", Get: showBudget, Post: changeBudget},
		{Path: "/ui/locks", Get: showLocks},
		{Path: "/ui/locks/{name}", Get: showLock},
		{Path: "/ui/locks/{name}/remove", Post: removeLock},
	}
}

// condition returns a condition of a filter. The value can be any text.
func condition(field, operator, value string) string {
	return fmt.Sprintf("%s %s %q", field, operator, value)
}

var plainKey = lazyregexp.New(`^[\w-]+$`)

// metaField returns the field of a filter that reads a metadata key.
func metaField(key string) string {
	if plainKey.MatchString(key) {
		return "meta." + key
	}
	return fmt.Sprintf("meta[%q]", key)
}

// subtreeFilter selects a token and its descendants.
func subtreeFilter(accessor string) string {
	return condition("ancestor", "==", accessor) + " or " + condition("accessor", "==", accessor)
}
