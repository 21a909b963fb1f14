package request

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/netip"
	"time"

	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// Outbound serves the calls of a request to other systems and to plugins. A call through Context,
// RenewalContext or CallPlugin ends at the deadline of the request, and the request holds neither its
// slot nor its turn meanwhile.
type Outbound struct {
	rq *Context
	*outboundState
}

// outboundState remembers the calls of a request.
type outboundState struct {
	lastCall string // the key of the latest call; "" before the first
}

// Outbound returns the Outbound of the request.
func (rq *Context) Outbound() Outbound { return Outbound{rq, &rq.outbound} }

// DefaultMaxDuration is Vault's default of max_request_duration.
const DefaultMaxDuration = 90 * time.Second

// Runner is the pipeline that runs a request.
type Runner interface {
	// Began returns the time at which the request has arrived.
	Began() time.Time
	// LeaveSlot frees the slot of the request, which does not take it again.
	LeaveSlot()
	// SuspendLogin takes a login out of its rate limit, until resume counts it again.
	SuspendLogin() (resume func() error)
	// CheckAbandoned returns an error if the request must not go on after a wait, because its client has given it up.
	CheckAbandoned() error
	// AfterAbandoned calls f when the request is late and its connection has ended. f may still run
	// after stop has been called.
	AfterAbandoned(f func()) (stop func() bool)
}

// PageWriter is the http.ResponseWriter of a call of the web interface.
type PageWriter interface {
	// BeginLongCall tells the page that the response may take that long.
	BeginLongCall(time.Duration)
}

var (
	errNoMemoryToWait = errors.New("too many requests wait for it, and this node has no memory for more")
	errDisplaced      = errors.New("too many requests wait, and this node needs their connections for others")
	errLeftTheQueue   = errors.New("the client has closed its connection")
)

// Context returns the context for the work of an engine, and for any other call to another system. It ends at the
// deadline of the request, and not when the client leaves.
func (o Outbound) Context() (context.Context, context.CancelFunc) {
	return o.contextFor(remote.Ordinary)
}

// RenewalContext is Context for the renewal of a token or a lease.
func (o Outbound) RenewalContext() (context.Context, context.CancelFunc) {
	return o.contextFor(remote.Renewal)
}

func (o Outbound) contextFor(class remote.Class) (context.Context, context.CancelFunc) {
	return context.WithDeadline(remote.WithCaller(o.rq.Ctx, outboundCaller{o.rq, class}), o.deadline())
}

// HasLostMuchOf reports whether a tenth of a TTL that began at start has passed, and at least a
// second. If so, it updates State.Now. Reporting the full TTL would then mislead a client, which
// renews after two thirds of it.
func (o Outbound) HasLostMuchOf(ttl time.Duration, start token.Instant) (lost bool) {
	rq := o.rq
	rq.Scope().View(func(v fsm.ScopeView) {
		lost = v.Now(rq.Node.LocalInstant()).Sub(start) > max(ttl/10, time.Second)
		if lost {
			rq.ReadClock(v)
		}
	})
	return lost
}

func (o Outbound) deadline() time.Time {
	return o.rq.Runner.Began().Add(ListenerOf(o.rq.Ctx).RequestDuration())
}

// HasCalledOut reports whether the request has waited for another system. State.Now may then be long past.
func (o Outbound) HasCalledOut() bool { return o.lastCall != "" }

// outboundCaller implements remote.Caller.
type outboundCaller struct {
	rq    *Context
	class remote.Class
}

func (c outboundCaller) BeginCall(key string) remote.Class {
	rq := c.rq
	rq.Runner.LeaveSlot()
	rq.Pacer().EndTurn()
	if !rq.Outbound().HasCalledOut() {
		c.extendWriteDeadline()
	}
	previous := rq.outbound.lastCall
	rq.outbound.lastCall = key
	if previous == key {
		return remote.Continued
	}
	return c.class
}

// extendWriteDeadline keeps the wait from using up the time in which the client must read its response.
func (c outboundCaller) extendWriteDeadline() {
	d := time.Until(c.rq.Outbound().deadline()) + cmp.Or(ListenerOf(c.rq.Ctx).WriteTimeout, wire.StreamIdleTimeout)
	switch w := c.rq.Input.Writer.(type) {
	case nil:
	case PageWriter:
		w.BeginLongCall(d)
	default:
		_ = wire.ExtendDeadline(http.NewResponseController(w).SetWriteDeadline, d) // fails if the client has left
	}
}

func (c outboundCaller) BeginWait(key string) (remote.Wait, error) {
	waiting, end, err := c.beginWait(key)
	if err != nil {
		return remote.Wait{}, err
	}
	return remote.Wait{Stop: waiting.Done(), End: end}, nil
}

// beginWait prepares a request to wait for a call to another system. It reserves memory for the
// wait, and offers the connection to a full listener. It also takes a login out of its rate limit
// until end is called with true. That limit counts every unfinished login as a wrong guess, and
// would otherwise refuse a burst of correct ones.
func (c outboundCaller) beginWait(key string) (_ context.Context, end func(admitted bool) error, _ error) {
	rq := c.rq
	release, ok := rq.Node.WaitMemory.ReserveWaiting(rq.Input.HTTP, key)
	if !ok {
		return nil, nil, errNoMemoryToWait
	}
	resumeLogin := rq.Runner.SuspendLogin()
	waiting, stop := context.WithCancelCause(context.Background())
	stopWatching := rq.Runner.AfterAbandoned(func() { stop(errLeftTheQueue) })
	keepConnection := rq.Input.OfferConnection(func() { stop(errDisplaced) })
	return waiting, func(admitted bool) error {
		defer stop(nil)
		stopWatching()
		keepConnection()
		release()
		displaced := context.Cause(waiting) == errDisplaced
		if displaced && rq.Input.Writer != nil {
			rq.Input.Writer.Header().Set("Connection", "close")
		}
		switch {
		case admitted:
			return cmp.Or(resumeLogin(), rq.Runner.CheckAbandoned())
		case displaced:
			return errDisplaced
		case waiting.Err() != nil:
			return errLeftTheQueue
		}
		return nil
	}, nil
}

func (c outboundCaller) Network() netip.Addr { return limit.NetworkOf(c.rq.Input.HTTP.RemoteAddr) }

// Outside returns what the engines of the request's namespace may reach. It takes no lock.
func (o Outbound) Outside() *remote.Outside {
	rq := o.rq
	if rq.InRoot() {
		return rq.Node.Engines.Outside
	}
	return rq.Node.Engines.Outside.For(rq.Namespace.ID, rq.State.Namespaces, rq.Node.memberAddresses)
}

// CallsMount notes, in the timeline of the request, the mount whose external system the request may
// wait for next.
func (o Outbound) CallsMount(path string) { phase.Of(o.rq.Ctx).SetMount(o.rq.Namespace.Path + path) }
