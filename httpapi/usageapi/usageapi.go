// Package usageapi shows how often a token was used.
//
// Contract: a response comes from the replicated state, so every node gives the same one. It lacks
// the requests that the nodes have not written yet; see package cluster/usagecount.
package usageapi

import (
	"net/netip"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	return []request.Route{
		// API keys often lack the policy default, and their usage tells a holder nothing about others.
		{Path: "sys/grove/usage", Entrance: request.ByToken, Ops: request.Ops{acl.Read: {Run: showCaller, Free: true}}},
		{Path: "sys/grove/own/tokens/{accessor}/usage", Ops: request.Ops{acl.Read: request.Read(showHeld)}},
		{
			Path: "sys/grove/tokens/{accessor}/usage", Entrance: request.BySudo,
			Ops: request.Ops{acl.Read: request.Read(showByAccessor)},
		},
	}
}

var errUnknownAccessor = fsm.Errorf(fsm.NotFound, "no live token has this accessor")

func showCaller(rq *request.Context) (*wire.Response, error) { return show(rq, &rq.Caller), nil }

func showHeld(rq *request.Context) (*wire.Response, error) {
	rec, found := rq.Tokens().FindOwn(token.Accessor(rq.Fields.Text("accessor")))
	if !found {
		return nil, errUnknownAccessor
	}
	return show(rq, &rec), nil
}

func showByAccessor(rq *request.Context) (*wire.Response, error) {
	rec, found := rq.Tokens().FindListed()
	if !found {
		return nil, errUnknownAccessor
	}
	return show(rq, &rec), nil
}

// show describes the usage of a token. The caller has checked the right to see it.
func show(rq *request.Context, rec *token.Record) *wire.Response {
	d := &wire.Usage{Accessor: rec.Accessor, Tracked: rec.TrackUsage, Days: []wire.UsageDay{}}
	if !rec.TrackUsage {
		return &wire.Response{Data: d}
	}
	var h usage.History
	rq.Scope().View(func(v fsm.ScopeView) { h = v.UsageOf(rec.Hash) })
	d.Allowed, d.Refused = h.Total.Allowed, h.Total.Refused
	today := usage.DayOf(max(rq.Clock().NowDate(), h.Last))
	for day := today - usage.Days + 1; day <= today; day++ {
		c := h.On(day)
		d.Days = append(d.Days, wire.UsageDay{Date: day.String(), Allowed: c.Allowed, Refused: c.Refused})
	}
	if date := h.Last; date != 0 {
		d.LastRequest = new(date.Time().Truncate(time.Second))
	}
	d.LastAddress, d.LastVia = addressText(h.Origin.Client), addressText(h.Origin.Via)
	return &wire.Response{Data: d}
}

func addressText(a usage.Address) string {
	if a == (usage.Address{}) {
		return ""
	}
	return netip.AddrFrom16(a).Unmap().String()
}

// CollectMetrics yields the metrics of usage.
func CollectMetrics(c request.Cluster, yield func(metric.Metric)) {
	var tokens int
	c.Root().View(func(v fsm.ScopeView) { tokens = v.Usage().Len() })
	yield(metric.Metric{ID: metric.UsageTokens, Value: float64(tokens)})
	if lost, counted := c.LostUsage(); counted {
		yield(metric.Metric{ID: metric.UsageLost, Value: float64(lost)})
	}
}
