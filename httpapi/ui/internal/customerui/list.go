package customerui

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/httpapi/wire"
)

const pageSize = "50"

// state is a choice of the field "state", with the parameters that it stands for.
type state struct {
	Value, Label string
	Count        int // of all customers in this state
	query        url.Values
}

func listCustomers(c *page.Context, query url.Values) (l wire.CustomerPage, err error) {
	err = c.Read(page.Path(customersPath).Sudo(), query, &l)
	return l, err
}

// listPage is the dot of list.html.
type listPage struct {
	wire.CustomerPage
	Search, Plan, State, Sort string
	States                    []state // the first one selects all customers
	Plans                     []wire.Plan
	Pager                     pager
	CanIssue, CanExport       bool
	Err                       error // of the criteria
}

func showList(c *page.Context) error {
	p := &listPage{
		Search: strings.TrimSpace(c.Query("search")), Plan: c.Query("plan"), State: c.Query("state"),
		Sort: c.Query("sort"), CanExport: c.Can(page.Need(usagePath, "read", "sudo")), CanIssue: canIssue(c),
		States: []state{
			{Label: "All customers"},
			{Value: "near", Label: "80 % or more used", query: url.Values{"min_used_percent": {strconv.Itoa(wire.NearPercent)}}},
			{Value: "exhausted", Label: "Exhausted", query: url.Values{"exhausted": {"true"}}},
		},
	}
	query := page.Parameters("limit", pageSize, "search", p.Search, "plan", p.Plan, "sort", p.Sort)
	query.Set("after", c.Query("after"))
	for _, s := range p.States {
		if s.Value == p.State {
			maps.Copy(query, s.query)
		}
	}
	var err error
	if p.CustomerPage, err = listCustomers(c, query); page.Status(err) == http.StatusBadRequest {
		p.Err = err
		p.CustomerPage, err = listCustomers(c, url.Values{"limit": {"0"}})
		p.Count = 0 // only the totals remain
	}
	if err != nil {
		return err
	}
	p.States[0].Count, p.States[1].Count, p.States[2].Count = p.Totals.All, p.Totals.Near, p.Totals.Exhausted
	p.Plans, _ = listPlans(c) // without them, the form offers no plan
	p.Pager = newPager(c, len(p.Customers), p.Count, p.Next)
	return render(c, page.View{
		Template: "list", Title: "API keys", Data: p, Found: p.Count > 0, Status: page.Status(p.Err),
	})
}

// exportUsage sends the requests of all customers in this month, or in the previous one.
func exportUsage(c *page.Context) error {
	now := time.Now().UTC()
	month := cmp.Or(c.Query("month"), now.Format(monthFormat))
	if month == "previous" {
		month = now.AddDate(0, 0, -now.Day()).Format(monthFormat)
	}
	rs, err := c.Call(page.Call{
		Method: http.MethodGet, Path: page.Path(usagePath).Sudo(), Query: url.Values{"month": {month}, "format": {"csv"}},
	})
	if err == nil {
		c.SendFile("usage-"+month+".csv", rs.Header.Get("Content-Type"), rs.Body)
	}
	return err
}

// findCustomers implements page.Finder.
func findCustomers(c *page.Context, text string) (matches []page.Match, err error) {
	if filter.LooksSecret(text) {
		return nil, nil
	}
	found, err := listCustomers(c, url.Values{"search": {text}, "limit": {strconv.Itoa(page.MaxMatches)}})
	for _, customer := range found.Customers {
		matches = append(matches, page.Match{Name: customer.Name, Kind: "Customer", URL: urlOfCustomer(customer.Name)})
	}
	return matches, err
}
