package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// defaultSlowRequest is above the time of a password hash, and of a write across a continent.
const defaultSlowRequest = 250 * time.Millisecond

// startTiming starts the clock of a request, and its span if this node samples it.
func (p *pipeline) startTiming(begin time.Time) {
	p.begin = begin
	if tracer := p.router.tracer; tracer != nil && tracer.Samples() {
		p.span = tracer.StartRequest(p.rq.Input.HTTP.Header.Get("Traceparent"), begin)
		phase.Of(p.rq.Ctx).Trace(p.span)
	}
}

// deliverAndObserve sends the result of a request, and passes its times to the metrics, the list of slow
// requests and its span.
func (p *pipeline) deliverAndObserve(w http.ResponseWriter, rs *wire.Response, err error, timer *metric.RouteTimer) {
	p.delayTeamRefusal(err)
	ro, ready := p.router, time.Since(p.begin)
	status := p.deliverAndCount(w, rs, err)
	took := time.Since(p.begin)
	streams := rs != nil && rs.Stream != nil
	open := p.rq.Outcome.Waited || streams
	if open {
		timer.ObserveWait(status, took)
	} else {
		timer.Observe(status, took)
		p.observeLatency(took)
	}
	if took < min(phase.Resolution, ro.node.SlowRequests.Threshold) && p.span == nil {
		return
	}
	timeline := phase.Of(p.rq.Ctx)
	timeline.Record(phase.Client, p.begin.Add(ready), took-ready)
	// The client chooses how long a stream, a wait for a change or an upload takes.
	timed := !open && !p.route.Has(request.Streamed)
	if timed {
		ro.clusterAPI.Metrics.ObservePhases(timeline.Split(took))
	}
	slow := timed && took >= ro.node.SlowRequests.Threshold
	if !slow && p.span == nil {
		return
	}
	r := p.report(status, took)
	if p.span != nil {
		p.span.Describe(r)
		p.span.End(p.begin.Add(took), "")
	}
	if slow {
		r.Node, r.Phases = ro.nodeID(), timeline.Shares(took)
		ro.logSlowRequest(r)
	}
}

// report describes an answered request, without any text that its client has chosen.
func (p *pipeline) report(status int, took time.Duration) *phase.Report {
	rq := p.rq
	r := &phase.Report{
		ID: rq.ID(), Time: rq.Node.RealNow().UTC(), Method: knownMethod(rq.Input.HTTP.Method), Route: p.routePattern(),
		Namespace: rq.Namespace.Path, Status: status, Millis: took.Milliseconds(),
	}
	if p.span != nil {
		r.TraceID = p.span.TraceID()
	}
	return r
}

var knownMethods = []string{"GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "LIST", "SCAN"}

func knownMethod(method string) string {
	if i := slices.Index(knownMethods, method); i >= 0 {
		return knownMethods[i]
	}
	return "OTHER"
}

// routePattern returns the path of a request with the names of its variables in the place of their values, such
// as "database/creds/{name}".
func (p *pipeline) routePattern() string {
	switch rt := cmp.Or(p.route, p.audit.route); {
	case p.audit.check != nil:
		return checkRoute.Path
	case p.route != nil, p.rq.Mount == nil && rt != nil:
		return withoutExpressions(rt.Path)
	case p.rq.Mount == nil:
		return "{path}"
	case rt == nil:
		return p.rq.Mount.Entry.Path + "{path}"
	default:
		return p.rq.Mount.Entry.Path + withoutExpressions(rt.Path)
	}
}

// withoutExpressions reduces the variables of a pattern to their names.
func withoutExpressions(pattern string) string {
	var out strings.Builder
	depth, inName := 0, false
	for _, c := range strings.ReplaceAll(pattern, request.OptionalSlash, "") {
		switch c {
		case '{':
			depth++
			inName = depth == 1
		case '}':
			depth--
		case ':', '.':
			inName = false
		}
		if depth == 0 || inName {
			out.WriteRune(c)
		}
	}
	return out.String()
}

// logSlowRequest adds a request to the list of slow requests. It also logs the request, unless too
// many with the same cause have been logged.
func (ro *router) logSlowRequest(r *phase.Report) {
	logged, skipped := ro.node.SlowRequests.Add(r)
	if !logged {
		return
	}
	fields := []any{
		"request_id", r.ID, "method", r.Method, "route", r.Namespace + r.Route, "status", r.Status,
		"duration", r.Duration().String(), "phases", r.Breakdown(),
	}
	if r.TraceID != "" {
		fields = append(fields, "trace_id", r.TraceID)
	}
	if skipped > 0 {
		fields = append(fields, "similar_not_logged", skipped)
	}
	ro.node.Log.Warn("slow request", fields...)
}
