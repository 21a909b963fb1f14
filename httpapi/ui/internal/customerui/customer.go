package customerui

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

func pathOfCustomer(name string) page.APIPath {
	return page.Path(customersPath).JoinNested(name).Sudo()
}

// key is a token of a customer.
type key struct {
	wire.TokenData
	Counts map[string]int64 `json:"counts"`
}

// Name omits the prefix that Grove gives to every chosen name.
func (k key) Name() string {
	if name, chosen := strings.CutPrefix(cmp.Or(k.FullName, k.DisplayName), "token-"); chosen && name != "" {
		return name
	}
	return "Unnamed key"
}

// customerPage is the dot of customer.html.
type customerPage struct {
	wire.Customer
	Chart   *chart      // nil without requests
	Plans   []wire.Plan // nil if the user may not change the plan
	Tokens  []key
	KeysErr error // the user may not list tokens
	Pager   pager

	CanIssue, CanRotate, CanEndPrevious, CanRevoke, CanAddKey, CanDelete bool
}

func showCustomer(c *page.Context) error {
	p, path := &customerPage{CanIssue: canIssue(c)}, pathOfCustomer(c.Query("name"))
	if err := c.Read(path, nil, &p.Customer); err != nil {
		return err
	}
	can := c.CanEach(page.Need(path.String(), "update", "sudo"), page.Need("sys/grove/keys/rotate", "update", "sudo"),
		page.Need(previousPath, "update", "sudo"), page.Need("auth/token/revoke-accessor", "update"),
		page.Need(joinPath, "update", "sudo"), page.Need(path.String(), "delete", "sudo"))
	p.CanAddKey, p.CanDelete = can[4], can[5]
	p.Chart, p.CanRotate, p.CanEndPrevious, p.CanRevoke = newChart(p.Months, p.Requests), can[1], can[2], can[3]
	var plansErr error
	if can[0] {
		p.Plans, plansErr = listPlans(c)
	}
	var list struct {
		Tokens []key
		Count  int
		Next   string
	}
	p.KeysErr = c.Read(page.Path(tokensPath).Sudo(), url.Values{
		"filter": {p.KeyFilter()}, "sort": {"-created"}, "limit": {pageSize}, "after": {c.Query("after")},
	}, &list)
	err := cmp.Or(page.Ignore(plansErr, http.StatusForbidden), page.Ignore(p.KeysErr, http.StatusForbidden))
	if err != nil {
		return err
	}
	p.Tokens, p.Pager = list.Tokens, newPager(c, len(list.Tokens), list.Count, list.Next)
	return render(c, page.View{Template: "customer", Title: p.Name, Data: p})
}

// KeyFilter returns the filter that selects the tokens of the customer. The budget decides. All of them also
// have the name, by which a scan rejects most other tokens without reading their properties.
func (p *customerPage) KeyFilter() string {
	return fmt.Sprintf("meta.customer == %q and budget_id == %q", p.Name, p.BudgetID)
}

func changePlan(c *page.Context) error {
	name, plan := c.Query("name"), c.Form("plan")
	// The write would create a customer that was deleted meanwhile.
	if err := c.Read(pathOfCustomer(name), nil, nil); err != nil {
		return err
	}
	if err := c.Write(pathOfCustomer(name), map[string]any{"plan": plan}, nil); err != nil {
		return err
	}
	return c.RedirectWithFlash(urlOfCustomer(name), fmt.Sprintf("The customer has the plan %s now.", plan))
}

// deletionPage is the dot of delete.html.
type deletionPage struct {
	wire.Customer
	Recorded uint64 // the requests of all kept months
	Err      error
}

// deleteCustomer asks for a confirmation, which names the usage that is lost.
func deleteCustomer(c *page.Context) error {
	p, path := new(deletionPage), pathOfCustomer(c.Query("name"))
	if err := c.Read(path, nil, &p.Customer); err != nil {
		return err
	}
	if c.Posted() {
		query := url.Values{"erase_usage": {fmt.Sprint(c.Form("erase_usage") != "")}}
		if _, p.Err = c.Change(page.Call{Method: http.MethodDelete, Path: path, Query: query}); p.Err == nil {
			return c.RedirectWithFlash(listURL, "The customer is deleted.")
		}
	}
	for _, m := range p.Months {
		p.Recorded += m.Requests
	}
	return render(c, page.View{Template: "delete", Title: "Delete the customer", Data: p, Status: page.Status(p.Err)})
}
