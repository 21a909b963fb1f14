// Package slowapi lists the slow requests of one node, or of all.
//
// Contract: the list needs no quorum, and has no text that a client has chosen. A member that does not answer is
// reported, and the others are still listed.
package slowapi

import (
	"cmp"
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
	"github.com/tokengrove/grove/internal/slowlog"
)

const (
	// memberTimeout is long enough for two round trips on a link that makes requests slow.
	memberTimeout = 5 * time.Second
	// pageTimeout replaces it for the web interface. A page has other parts to show, and asks again every few seconds.
	pageTimeout = 500 * time.Millisecond
)

// Cluster is the node's view of its cluster. Unless it is also a members, a list covers only this node.
type Cluster interface{ Status() fsm.ClusterStatus }

// members is implemented by a cluster whose nodes ask each other.
type members interface {
	ShareSlowRequests(l *slowlog.Log)
	SlowRequests(ctx context.Context, confirmed bool, q slowlog.Query) (slowlog.Selection, []slowlog.Node)
}

// NewLog returns the empty log of a node, and shares it with the other members of its cluster.
func NewLog(cluster Cluster, threshold time.Duration, running func() []phase.Report) *slowlog.Log {
	l := &slowlog.Log{Threshold: threshold, Running: running}
	if m, ok := cluster.(members); ok {
		m.ShareSlowRequests(l)
	}
	return l
}

// Routes returns the routes of this package.
func Routes(cluster Cluster) []request.Route {
	m, _ := cluster.(members)
	read := func(rq *request.Context) (*wire.Response, error) {
		if err := rq.State.RequireReplayedLog(cluster.Status()); err != nil {
			return nil, err
		}
		return list(rq, m)
	}
	fields := engine.Fields{
		"since": engine.Text, "until": engine.Text, "order": engine.Text, "limit": engine.Integer,
		"all_nodes": engine.Boolean,
	}
	return []request.Route{{
		Path: "sys/grove/slow-requests", Entrance: request.BySudo, Workload: request.WithoutQuorum, InAnyRole: true,
		Ops: request.Ops{acl.Read: request.Query(fields, read)},
	}}
}

// list asks only this node if m is nil.
func list(rq *request.Context, m members) (*wire.Response, error) {
	q, err := readQuery(rq.Fields, rq.Node.RealNow())
	if err != nil {
		return nil, err
	}
	data := &slowlog.List{ThresholdMillis: rq.Node.SlowRequests.Threshold.Milliseconds()}
	if rq.Fields.Boolean("all_nodes") && m != nil {
		rq.Outcome.Waited = true // a slow link must not fill the list with the requests for it
		timeout := memberTimeout
		if page, ok := rq.Input.Writer.(request.PageWriter); ok {
			timeout = pageTimeout
			page.BeginLongCall(wire.StreamIdleTimeout)
		}
		ctx, cancel := context.WithTimeout(rq.Ctx, timeout)
		defer cancel()
		data.Selection, data.Nodes = m.SlowRequests(ctx, rq.State.BarrierPassed, q)
	} else {
		data.Selection = rq.Node.SlowRequests.Select(q)
	}
	return &wire.Response{Data: data}, nil
}

var listLimit = paging.Limit{Default: 100, Max: 1000, Refuse: func(sent int64, l paging.Limit) error {
	return apierror.BadRequest("limit %d: want 0 to %d; narrow the list with since and until", sent, l.Max)
}}

func readQuery(fields engine.Values, now time.Time) (q slowlog.Query, err error) {
	switch order := fields.Text("order"); order {
	case "", "latest", "slowest":
		q.SlowestFirst = order == "slowest"
	default:
		return q, apierror.BadRequest("order %.64q: want latest or slowest", order)
	}
	var sinceErr, untilErr error
	q.Since, sinceErr = readTime(fields, "since", now)
	q.Until, untilErr = readTime(fields, "until", now)
	if oldest := now.Add(-slowlog.Retention); q.Since.Before(oldest) {
		q.Since = oldest
	}
	q.Limit, err = listLimit.Read(fields)
	return q, cmp.Or(sinceErr, untilErr, err)
}

// readTime reads a time, or a duration before now. It returns zero for an absent field.
func readTime(fields engine.Values, name string, now time.Time) (time.Time, error) {
	text := fields.Text(name)
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil && text != "" {
		return t, apierror.BadRequest("%s %.64q: want a time such as 2026-01-02T15:04:05Z, or an age such as 15m", name, text)
	}
	return t, nil
}

// CollectMetrics yields the number of slow requests for each cause.
func CollectMetrics(l *slowlog.Log, yield func(metric.Metric)) {
	for kind := range phase.Kind(phase.Count) {
		yield(metric.Metric{ID: metric.SlowRequests, LabelValue: kind.String(), Value: float64(l.Count(kind))})
	}
}
