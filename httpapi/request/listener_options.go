package request

import (
	"context"
	"time"

	"github.com/tokengrove/grove/httpapi/field"
)

// Listener holds the options of the listener that has received a request.
type Listener struct {
	PublicMetrics bool  // sys/metrics needs no token
	NoMetrics     bool  // sys/metrics is refused
	MaxBody       int64 // in bytes; see BodyLimit
	// NoRekey and NoRootByKeys disable the routes that take unseal keys without a token: those for
	// a rekey, and those for the generation of a root token.
	NoRekey, NoRootByKeys bool
	// StaleReads lets the local replica answer checks and the operations with Operation.Local.
	StaleReads bool
	// MaxDuration is the deadline of a request; see RequestDuration.
	MaxDuration time.Duration
	// WriteTimeout is that of the HTTP server, or 0 if it is unknown.
	WriteTimeout time.Duration
}

type listenerKey struct{}

// Context returns the base context for the requests of the listener.
func (l Listener) Context() context.Context {
	return context.WithValue(context.Background(), listenerKey{}, l)
}

// ListenerOf returns the options in the context of a request, or the zero value.
func ListenerOf(ctx context.Context) Listener {
	l, _ := ctx.Value(listenerKey{}).(Listener)
	return l
}

// BodyLimit returns the size limit of a body. A listener can only lower field.MaxBody, because the
// memory for bodies and the size of log entries are planned with that limit.
func (l Listener) BodyLimit() int64 {
	if l.MaxBody <= 0 {
		return field.MaxBody
	}
	return min(l.MaxBody, field.MaxBody)
}

// RequestDuration returns how long after its arrival a request may wait for other systems.
func (l Listener) RequestDuration() time.Duration {
	if l.MaxDuration <= 0 {
		return DefaultMaxDuration
	}
	return l.MaxDuration
}

// AcceptsLocalAnswer reports whether the listener of the request has StaleReads, and the client
// does not ask for a stronger consistency.
func (rq *Context) AcceptsLocalAnswer() bool {
	if !ListenerOf(rq.Ctx).StaleReads {
		return false
	}
	consistency := rq.Input.Header("X-Grove-Consistency")
	return consistency == "" || consistency == "stale"
}
