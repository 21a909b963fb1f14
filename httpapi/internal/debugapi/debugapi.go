// Package debugapi shows what a node is doing: its log, its running requests and its configuration. It also
// gathers these from all members into one bundle.
//
// Contract: all routes need the sudo capability, and work without a quorum, as sys/grove/diagnose does. The local
// replica then judges the caller, but only if it has caught up since the node's start. No route changes the
// replicated state or shows a stored secret.
//
// The node that is asked for a bundle gathers it over the cluster port. Only that node checks the
// token.
package debugapi

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/diagnosis"
	"github.com/tokengrove/grove/internal/slowlog"
)

// Log is the log of a node. Its errors describe a wrong argument, and reach the client.
type Log interface {
	// Levels returns the level of each logger.
	Levels() map[string]string
	// SetLevel changes one logger, or all if logger is "". The level "" is that of the configuration.
	SetLevel(logger, level string) error
	// Follow returns the lines of that level or above until stop is called.
	Follow(level, format string) (lines <-chan []byte, stop func(), err error)
	// Recent returns the latest lines.
	Recent() []byte
}

// Cluster is the node's view of its cluster. Unless it is also a Members, a bundle covers only this node.
type Cluster interface{ Status() fsm.ClusterStatus }

// API serves the routes. Only Log and Configuration may be nil.
type API struct {
	Log Log
	// Configuration holds the options of the node that may be shown.
	Configuration map[string]any
	Cluster       Cluster
	Metrics       *metric.Registry
	SlowRequests  *slowlog.Log
	// Running returns the requests that the node has not answered yet, by an ID of its own.
	Running func() map[string]RunningRequest
	// Diagnose runs the checks of sys/grove/diagnose.
	Diagnose func(ctx context.Context) *diagnosis.Report
	// Closing ends when the node stops.
	Closing context.Context

	monitors  atomic.Int32
	busyUntil atomic.Pointer[time.Time] // the end of the running capture, or nil
}

// RunningRequest describes a request with the fields that Vault has.
type RunningRequest struct {
	Start  string `json:"start_time"`
	Client string `json:"client_remote_address"`
	Method string `json:"request_method"`
	Path   string `json:"request_path"`
}

var errNoLog = apierror.New(http.StatusNotFound, "the program that embeds this node does not share its log")

// Routes returns the routes of this package.
func (a *API) Routes() []request.Route {
	withLog := func(op request.Operation) request.Operation {
		return op.Guarded(func(*request.Context) error {
			if a.Log == nil {
				return errNoLog
			}
			return nil
		})
	}
	loggers := request.Ops{
		acl.Read:   withLog(request.Read(a.readLevels)),
		acl.Update: withLog(request.Query(levelFields, a.setLevel)),
		acl.Delete: withLog(request.Read(a.resetLevel)),
	}
	routes := []request.Route{
		{Path: "sys/monitor", Ops: request.Ops{acl.Read: withLog(request.Query(monitorFields, a.monitor))}},
		{Path: loggersPath, Ops: loggers, PlainFields: []string{"level"}},
		{Path: loggersPath + "/{name:[^/]+}", Ops: loggers, PlainFields: []string{"level"}},
		{Path: "sys/in-flight-req", Ops: request.Ops{acl.Read: request.Read(a.listRunning)}},
		{Path: "sys/config/state/sanitized", Ops: request.Ops{acl.Read: request.Read(a.readConfiguration)}},
		{Path: "sys/host-info", Ops: request.Ops{acl.Read: request.Read(readHost)}},
		{Path: "sys/replication/status", Ops: request.Ops{acl.Read: request.Read(readReplication)}},
		{Path: "sys/grove/debug", Ops: request.Ops{acl.Read: withLog(request.Query(bundleFields, a.bundle))}},
	}
	for i := range routes {
		routes[i].Entrance, routes[i].Workload = request.BySudo, request.WithoutQuorum
		guarded := request.Ops{}
		for kind, op := range routes[i].Ops {
			guarded[kind] = op.Guarded(func(rq *request.Context) error {
				return rq.State.RequireReplayedLog(a.Cluster.Status())
			})
		}
		routes[i].Ops = guarded
	}
	return request.InAnyRole(routes)
}

// listRunning answers without an envelope, as Vault does.
func (a *API) listRunning(*request.Context) (*wire.Response, error) {
	return &wire.Response{PlainBody: a.Running()}, nil
}

func (a *API) readConfiguration(*request.Context) (*wire.Response, error) {
	if a.Configuration == nil {
		return nil, apierror.New(http.StatusNotFound, "the program that embeds this node does not share its configuration")
	}
	return wire.System(a.Configuration), nil
}

func readHost(*request.Context) (*wire.Response, error) {
	return &wire.Response{Data: describeHost()}, nil
}

// readReplication answers as Vault's free edition does. An error here ends the whole capture of `vault debug`.
func readReplication(*request.Context) (*wire.Response, error) {
	return &wire.Response{Data: map[string]any{"mode": "disabled"}}, nil
}

// readmit checks that the caller of a long request would still be admitted.
func readmit(rq *request.Context) error {
	return rq.Gatekeeper().Readmit(&request.Route{Entrance: request.BySudo, InAnyRole: true})
}

// untilClosing returns a context that ends with parent, or when the node stops.
func (a *API) untilClosing(parent context.Context) (ctx context.Context, release func()) {
	ctx, cancel := context.WithCancel(parent)
	forget := context.AfterFunc(a.Closing, cancel)
	return ctx, func() { forget(); cancel() }
}
