package customerapi

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/spreadsheet"
)

var usageFields = engine.Fields{"month": engine.Text, "format": engine.Text}

// maxClockLead is how far the clock of a node may be ahead of the leader's, which assigns a request
// to its month. An idle cluster has no log entry that proves the end of a month.
const maxClockLead = time.Minute

func reportUsage(rq *request.Context) (*wire.Response, error) {
	if err := refuseEmpty(rq, "month", "format"); err != nil {
		return nil, err
	}
	format := cmp.Or(rq.Fields.Text("format"), "json")
	if format != "json" && format != "csv" {
		return nil, apierror.BadRequest("format %.64q: want json or csv", format)
	}
	month, err := parseMonth(rq.Fields.Text("month"), budget.MonthOf(rq.Clock().RealNow()))
	if err != nil {
		return nil, err
	}
	if !rq.State.BarrierPassed {
		return nil, apierror.ErrStale // a lagging replica would report a closed month with too few requests
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return nil, err
	}
	usage := usageOf(state, month, rq.State.Now)
	if format == "csv" {
		return &wire.Response{Raw: &engine.Raw{ContentType: spreadsheet.ContentType, Body: formatCSV(usage)}}, nil
	}
	return wire.System(usage), nil
}

func parseMonth(text string, running budget.Month) (budget.Month, error) {
	switch text {
	case "", "current":
		return running, nil
	case "previous":
		return running - 1, nil
	}
	start, err := time.Parse(budget.MonthLayout, text)
	if m := budget.MonthOf(start); err == nil && m <= running && m >= running-budget.KeptMonths {
		return m, nil
	}
	return 0, apierror.BadRequest("month %.64q: want current, previous, or a month from %s to %s",
		text, running-budget.KeptMonths, running)
}

// usageOf lists the customers that existed in a month, sorted by name.
func usageOf(state fsm.FrozenScope, month budget.Month, now token.Instant) *wire.CustomerUsage {
	d := &wire.CustomerUsage{
		Month: month.String(), Closed: state.Calendar().Date(max(state.At(), now.Add(-maxClockLead))) >= month.End(),
		Customers: []wire.CustomerRequests{},
	}
	for a := range state.Accounts(now) {
		if u, existed := a.UsageIn(month); existed {
			d.Customers = append(d.Customers, wire.CustomerRequests{Name: a.Name, Plan: u.Plan, Requests: u.Requests})
			d.Requests += u.Requests
		}
	}
	slices.SortFunc(d.Customers, func(a, b wire.CustomerRequests) int { return strings.Compare(a.Name, b.Name) })
	return d
}

func formatCSV(usage *wire.CustomerUsage) []byte {
	var file bytes.Buffer
	w := spreadsheet.NewWriter(&file)
	w.Write([]string{"customer", "plan", "month", "requests", "closed"}) // a bytes.Buffer does not fail
	for _, c := range usage.Customers {
		w.Write([]string{
			spreadsheet.Text(c.Name), spreadsheet.Text(c.Plan), usage.Month, strconv.FormatUint(c.Requests, 10),
			strconv.FormatBool(usage.Closed),
		})
	}
	w.Flush()
	return file.Bytes()
}
