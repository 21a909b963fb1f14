// Package incidentapi shows, contains and ends the credentials that descend from a source.
//
// Contract: all routes require the sudo capability, and refuse unknown fields, because a misspelled time or
// branch would end more than the operator meant. A contained token reaches none of them.
package incidentapi

import (
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var feature = request.Feature{Name: "an incident", Since: fsm.OriginVersion}

// plainFields tell the reader of an audit trail what was contained.
var plainFields = []string{"method", "path", "owner", "since", "reason", "incident"}

// Routes returns the routes of this package.
func Routes() []request.Route {
	const one = "sys/grove/incidents/{name}"
	write := func(
		fields engine.Fields, h request.Handler, repeat func(*request.Context, *fsm.Result, error) (*wire.Response, error),
	) request.Operation {
		op := request.WriteWithReplay(fields, h, repeat).Strict().Needs(feature)
		op.BarrierFirst = true // the source must be resolved on the current state
		return op
	}
	put, list := withSource(engine.Fields{"reason": engine.Text}), request.Read(listIncidents)
	search := withSource(engine.Fields{
		"incident": engine.Text, "kind": engine.Text, "limit": engine.Integer, "after": engine.Text,
	})
	routes := []request.Route{
		{Path: "sys/grove/descendants", Workload: request.LargeList, Ops: request.Ops{
			acl.Update: request.Query(search, showDescendants).Strict().Needs(feature),
		}},
		{Path: "sys/grove/incidents" + request.OptionalSlash, Ops: request.Ops{acl.List: list, acl.Read: list}},
		{Path: one, Ops: request.Ops{acl.Read: request.Read(readIncident), acl.Update: write(put, contain, replay)}},
		{Path: one + "/end", Ops: request.Ops{acl.Update: write(put, end, describeEnding)}},
		{Path: one + "/release", Ops: request.Ops{acl.Update: write(engine.Fields{}, release, replay)}},
	}
	for i := range routes {
		routes[i].Entrance, routes[i].PlainFields = request.BySudo, plainFields
	}
	return routes
}

func withSource(own engine.Fields) engine.Fields {
	fields := engine.Fields{"since": engine.Text, "spare": engine.Strings}
	for _, s := range sourceFields {
		fields[s.name] = engine.Text
	}
	maps.Copy(fields, own)
	return fields
}

// CollectMetrics yields the metrics of incidents.
func CollectMetrics(n request.Cluster, yield func(metric.Metric)) {
	var open, ending float64
	for _, in := range incidentsOf(n) {
		if in.ReleasedAt == 0 {
			open++
		}
		if in.Unfinished {
			ending++
		}
	}
	yield(metric.Metric{ID: metric.IncidentsOpen, Value: open})
	yield(metric.Metric{ID: metric.IncidentsEnding, Value: ending})
}
