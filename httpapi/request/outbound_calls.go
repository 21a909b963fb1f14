package request

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/wire"
)

// DefaultMaxDuration is Vault's default of max_request_duration.
const DefaultMaxDuration = 90 * time.Second

// Runner is the pipeline that runs a request.
type Runner interface {
	// Began returns the time at which the request has arrived.
	Began() time.Time
	// LeaveSlot frees the slot of the request for good.
	LeaveSlot()
	// SuspendLogin takes a login out of its rate limit, until resume counts it again.
	SuspendLogin() (resume func() error)
}

// PageWriter is the http.ResponseWriter of a call of the web interface.
type PageWriter interface {
	// BeginLongCall tells the page that the response may take that long.
	BeginLongCall(time.Duration)
}

var errNoMemoryToWait = errors.New("too many requests wait for it, and this node has no memory for more")

// Outbound returns the context for the work of an engine, and for any other call to another system. It ends at the
// deadline of the request, and not when the client leaves.
func (rq *Context) Outbound() (context.Context, context.CancelFunc) {
	return context.WithDeadline(remote.WithCaller(rq.Ctx, outboundCaller{rq}), rq.deadline())
}

func (rq *Context) deadline() time.Time {
	return rq.Runner.Began().Add(ListenerOf(rq.Ctx).RequestDuration())
}

// HasCalledOut reports whether the request has waited for another system. State.Now may then be long past.
func (rq *Context) HasCalledOut() bool { return rq.Outcome.lastCall != "" }

// outboundCaller implements remote.Caller.
type outboundCaller struct{ rq *Context }

func (c outboundCaller) BeginCall(key string) (again bool) {
	rq := c.rq
	rq.Runner.LeaveSlot()
	rq.Pacer().TeamPass().Leave()
	rq.Pacer().EndTurn()
	if !rq.HasCalledOut() {
		c.extendWriteDeadline()
	}
	again = rq.Outcome.lastCall == key
	rq.Outcome.lastCall = key
	return again
}

// extendWriteDeadline keeps the wait from using up the time in which the client must read its response.
func (c outboundCaller) extendWriteDeadline() {
	d := time.Until(c.rq.deadline()) + cmp.Or(ListenerOf(c.rq.Ctx).WriteTimeout, wire.StreamIdleTimeout)
	switch w := c.rq.Input.Writer.(type) {
	case nil:
	case PageWriter:
		w.BeginLongCall(d)
	default:
		_ = wire.ExtendDeadline(http.NewResponseController(w).SetWriteDeadline, d) // fails if the client has left
	}
}

// BeginWait suspends a login, because the rate limit takes every unfinished one for a wrong guess. It would refuse a
// burst of correct ones.
func (c outboundCaller) BeginWait(key string) (end func(admitted bool) error, err error) {
	release, ok := c.rq.Node.WaitMemory.ReserveWaiting(c.rq.Input.HTTP, key)
	if !ok {
		return nil, errNoMemoryToWait
	}
	resume := c.rq.Runner.SuspendLogin()
	return func(admitted bool) error {
		release()
		if !admitted {
			return nil
		}
		return resume()
	}, nil
}

func (c outboundCaller) Network() netip.Addr   { return limit.NetworkOf(c.rq.Input.HTTP.RemoteAddr) }
func (c outboundCaller) Gone() <-chan struct{} { return c.rq.ClientCtx().Done() }
