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
	"net/url"
	"regexp"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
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
				Find: findTokens,
			},
			{Group: page.TokensGroup, Label: "Trees", URL: treesURL, Icon: "tree", Needs: needSearch},
			{Group: page.TokensGroup, Label: "Locks", URL: locksURL, Icon: "lock", Needs: needListLocks},
			{Group: page.TokensGroup, Label: "My token", URL: selfURL, Icon: "token"},
		},
		Routes: routes(),
	}
}

func routes() []page.Route {
	return []page.Route{
		{Pattern: "GET /ui/tokens", Handle: withSearchForm(showTable)},
		{Pattern: "POST /ui/tokens", Handle: withSearchForm(showTable)},
		{Pattern: "GET /ui/tokens/export", Handle: withSearchForm(exportTokens)},
		{Pattern: "POST /ui/tokens/selection", Handle: actOnSelection},
		{Pattern: "GET /ui/tokens/{accessor}", Handle: showToken},
		{Pattern: "GET /ui/tokens/revoke", Handle: withFilterForm(serveAction(revocation{}))},
		{Pattern: "POST /ui/tokens/revoke", Handle: withFilterForm(serveAction(revocation{}))},
		{Pattern: "GET /ui/tokens/lock", Handle: withFilterForm(serveAction(lockCreation{}))},
		{Pattern: "POST /ui/tokens/lock", Handle: withFilterForm(serveAction(lockCreation{}))},
		{Pattern: "GET /ui/tokens/renew", Handle: withFilterForm(serveAction(renewal{}))},
		{Pattern: "POST /ui/tokens/renew", Handle: withFilterForm(serveAction(renewal{}))},
		{Pattern: "GET " + rotateURL, Handle: serveRotation},
		{Pattern: "POST " + rotateURL, Handle: serveRotation},
		{Pattern: "GET /ui/trees", Handle: withSearchForm(showTrees)},
		{Pattern: "POST /ui/trees", Handle: withSearchForm(showTrees)},
		{Pattern: "GET /ui/trees/{accessor}", Handle: showTree},
		{Pattern: "GET " + budgetsURL + "{id}", Handle: showBudget},
		{Pattern: "POST " + budgetsURL + "{id}", Handle: changeBudget},
		{Pattern: "GET /ui/locks", Handle: showLocks},
		{Pattern: "GET /ui/locks/{name}", Handle: showLock},
		{Pattern: "POST /ui/locks/{name}/remove", Handle: removeLock},
	}
}

// condition returns a condition of a filter. The value can be any text.
func condition(field, operator, value string) string {
	return fmt.Sprintf("%s %s %q", field, operator, value)
}

var plainKey = regexp.MustCompile(`^[\w-]+$`)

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

// link returns the address of a page with parameters.
func link(path string, pairs ...string) string {
	return (&url.URL{Path: path, RawQuery: page.Parameters(pairs...).Encode()}).String()
}
