package customerapi

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var listFields = engine.Fields{
	"plan": engine.Text, "exhausted": engine.Boolean, "min_used_percent": engine.Integer, "search": engine.Text,
	"sort": engine.Text, "limit": engine.Integer, "after": engine.Text,
}

// ranks holds the orders of a list. Higher ranks come first, and equal ones are sorted by name.
var ranks = map[string]func(*budget.Account) uint64{
	"name":          func(*budget.Account) uint64 { return 0 },
	"-used":         func(a *budget.Account) uint64 { return a.Budget.Spent },
	"-used_percent": (*budget.Account).UsedPercent,
}

// position is the place of a customer in a list.
type position struct {
	rank        uint64
	lower, name string
}

func positionOf(rank uint64, name string) position {
	return position{rank, strings.ToLower(name), name}
}

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(q.rank, p.rank), strings.Compare(p.lower, q.lower), strings.Compare(p.name, q.name))
}

func (p position) cursor() string {
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint64(nil, p.rank), p.name...))
}

// parseCursor returns nil for the first page.
func parseCursor(text string) (*position, error) {
	switch b, err := base64.RawURLEncoding.DecodeString(text); {
	case text == "":
		return nil, nil
	case err != nil || len(b) <= 8:
		return nil, apierror.BadRequest("after: want the value of next from the previous page")
	default:
		return new(positionOf(binary.BigEndian.Uint64(b), string(b[8:]))), nil
	}
}

// query selects and orders customers.
type query struct {
	plan, search string // search is in lower case
	exhausted    *bool
	minPercent   int64
	rank         func(*budget.Account) uint64
	page         paging.Collector[position, budget.Account]
}

func decodeQuery(rq *request.Context) (q *query, err error) {
	f := rq.Fields
	if err := refuseEmpty(rq, "plan", "exhausted", "min_used_percent", "search", "sort"); err != nil {
		return nil, err
	}
	q = &query{
		plan: f.Text("plan"), search: strings.ToLower(f.Text("search")), minPercent: f.Integer("min_used_percent"),
		rank: ranks[cmp.Or(f.Text("sort"), "name")],
	}
	q.exhausted = field.IfSent(f, "exhausted", f.Boolean)
	if q.rank == nil {
		return nil, apierror.BadRequest("sort %.64q: want name, -used or -used_percent", f.Text("sort"))
	}
	if q.page.Limit, err = paging.Standard.Read(f); err != nil {
		return nil, err
	}
	q.page.Compare = position.compare
	if q.page.After, err = parseCursor(f.Text("after")); err != nil || q.plan == "" {
		return q, err
	}
	return q, requirePlan(rq)
}

func (q *query) matches(a *budget.Account) bool {
	return (q.plan == "" || a.Plan.Name == q.plan) && (q.exhausted == nil || a.Exhausted() == *q.exhausted) &&
		int64(a.UsedPercent()) >= q.minPercent && (q.search == "" || strings.Contains(strings.ToLower(a.Name), q.search))
}

func listCustomers(rq *request.Context) (*wire.Response, error) {
	q, err := decodeQuery(rq)
	if err != nil {
		return nil, err
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	d := &wire.CustomerPage{Customers: []wire.Customer{}}
	var a budget.Account // escapes to the heap, so all rounds share it
	for a = range state.Accounts(rq.State.Now) {
		if d.Totals.Add(&a); q.matches(&a) {
			d.Count++
			q.page.Add(positionOf(q.rank(&a), a.Name), a)
		}
	}
	accounts, next := q.page.Values()
	for i := range accounts {
		d.Customers = append(d.Customers, wire.NewCustomer(&accounts[i]))
	}
	if next != nil {
		d.Next = next.cursor()
	}
	return wire.System(d), nil
}
