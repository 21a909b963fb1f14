// Package customerui has the pages "API keys": customers with their keys and usage, plans, and the
// roles that issue the keys.
//
// Contract: the API validates all values. The keys of a customer are the tokens of its budget, and
// never those that only name it in their metadata, which a holder can choose.
package customerui

import (
	"embed"
	"html/template"
	"net/url"

	"github.com/tokengrove/grove/httpapi/ui/catalog"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

//go:embed templates assets
var files embed.FS

// Addresses of pages.
const (
	listURL     = "/ui/api-keys"
	customerURL = listURL + "/customer"
	plansURL    = listURL + "/plans"
)

// Paths of the API.
const (
	customersPath = "sys/grove/customers"
	plansPath     = "sys/grove/plans"
	usagePath     = "sys/grove/customer-usage"
	joinPath      = "sys/grove/customer-keys"
	rolesPath     = "auth/token/roles"
	createPath    = "auth/token/create"
	tokensPath    = "sys/grove/tokens"
	previousPath  = "sys/grove/keys/revoke-previous"
)

// Family returns the pages of this package.
func Family() page.Family {
	return page.Family{
		Name: "customerui", Files: files, Funcs: template.FuncMap{"customerURL": urlOfCustomer},
		Links: []page.Link{{
			Group: page.CustomersGroup, Label: "API keys", URL: listURL, Icon: "token",
			Needs: page.Need(customersPath, "read", "sudo"), Find: findCustomers,
		}},
		Routes: []page.Route{
			{Path: listURL, Get: showList, Post: page.QueryForm(showList)},
			{Path: listURL + "/usage", Get: exportUsage},
			{Path: customerURL, Get: showCustomer, Post: changePlan},
			{Path: plansURL, Get: showPlans},
			{Path: plansURL + "/delete", Post: deletePlan},
			{Path: listURL + "/issue", Get: issueKey, Post: issueKey},
			{Path: customerURL + "/join", Get: addExistingKey, Post: addExistingKey},
			{Path: customerURL + "/delete", Get: deleteCustomer, Post: deleteCustomer},
			{Path: listURL + "/previous", Get: endPreviousKey, Post: endPreviousKey},
			{Path: listURL + "/leak", Get: reportLeak, Post: reportLeak},
			{Path: plansURL + "/edit", Get: editPlan, Post: editPlan},
			{Path: plansURL + "/role", Get: createRole, Post: createRole},
		},
	}
}

func urlOfCustomer(name string) string { return customerURL + "?name=" + url.QueryEscape(name) }

// render shows a page below the list of customers.
func render(c *page.Context, v page.View) error {
	if v.Assets = []string{"customers.css"}; v.Template != "list" && v.Template != "plans" {
		v.Crumbs = append([]page.Crumb{{Label: "API keys", URL: listURL}}, v.Crumbs...)
	}
	return c.Render(v)
}

// pager links to other pages of a list. A link is empty if there is no such page.
type pager struct {
	Shown, Count      int
	FirstURL, NextURL string
}

// newPager takes the criteria from the address, which a posted search has not reached.
func newPager(c *page.Context, shown, count int, next string) pager {
	firstURL, nextURL := catalog.PageLinks(c, c.Request.URL.Path, "after", next)
	return pager{shown, count, firstURL, nextURL}
}
