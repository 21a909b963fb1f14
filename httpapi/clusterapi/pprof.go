package clusterapi

import (
	"bytes"
	"net/http"
	"runtime/pprof"
	execution "runtime/trace"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var pprofFields = engine.Fields{"seconds": engine.Seconds, "debug": engine.Integer}

// Duration of a CPU profile or execution trace.
const (
	maxProfileTime     = 5 * time.Minute
	defaultProfileTime = 30 * time.Second
)

var errProfileRunning = apierror.New(http.StatusServiceUnavailable,
	"a profile of this kind is already running on this node")

// readProfile returns a profile of this node for go tool pprof or go tool trace.
func readProfile(rq *request.Context) (*wire.Response, error) {
	var b bytes.Buffer
	var err error
	switch name := rq.Fields.Text("profile"); name {
	case "profile":
		err = recordProfile(rq, func() error { return pprof.StartCPUProfile(&b) }, pprof.StopCPUProfile)
	case "trace":
		err = recordProfile(rq, func() error { return execution.Start(&b) }, execution.Stop)
	default:
		p := pprof.Lookup(name)
		if p == nil {
			return nil, apierror.New(http.StatusNotFound, "no profile "+name+
				": allocs, block, goroutine, goroutineleak, heap, mutex, threadcreate, profile and trace are allowed")
		}
		err = p.WriteTo(&b, int(rq.Fields.Integer("debug")))
	}
	if err != nil {
		return nil, err
	}
	kind := "application/octet-stream"
	if rq.Fields.Integer("debug") > 0 {
		kind = "text/plain; charset=utf-8"
	}
	return &wire.Response{Raw: &engine.Raw{ContentType: kind, Body: b.Bytes()}}, nil
}

// recordProfile runs a profiler for the requested time and extends the write deadline to match.
// It stops early if the client disconnects, because a running profiler blocks the next one.
func recordProfile(rq *request.Context, start func() error, stop func()) error {
	d := defaultProfileTime
	engine.Set(rq.Fields, "seconds", &d)
	if d <= 0 || d > maxProfileTime {
		return apierror.BadRequest("seconds: the duration must be positive and at most %s, not %s", maxProfileTime, d)
	}
	if err := wire.ExtendDeadline(http.NewResponseController(rq.Input.Writer).SetWriteDeadline,
		d+wire.StreamIdleTimeout); err != nil {
		return err
	}
	if start() != nil {
		return errProfileRunning
	}
	defer stop()
	rq.Outcome.Waited = true
	select {
	case <-time.After(d):
	case <-rq.Input.HTTP.Context().Done():
	}
	return nil
}
