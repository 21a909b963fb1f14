package remote

import (
	"context"
	"net/netip"
)

// Caller is the request for which an engine calls another system. Only the goroutine of that request uses it.
type Caller interface {
	// BeginCall frees all that other requests wait for, such as the request's slot.
	BeginCall(key string) Class
	// BeginWait fails if the node has no memory for another waiting request.
	BeginWait(key string) (Wait, error)
	// Network identifies the client, which takes turns with the others.
	Network() netip.Addr
}

// Class selects the queue of a call at a gate.
type Class int

const (
	// Ordinary is the first call of any other request.
	Ordinary Class = iota
	// Renewal extends what would expire in a long queue. Such calls get every second turn.
	Renewal
	// Continued follows a call of the same request at the same gate, and goes first. Under overload, requests thus
	// finish one after the other, instead of all reaching their deadlines halfway.
	Continued
)

// Wait is the wait of a Caller for its turn.
type Wait struct {
	// Stop is closed when the request must give up, as when its client has left.
	Stop <-chan struct{}
	// End must follow the wait. It returns the reason for Stop, or why an admitted request may not make its call.
	End func(admitted bool) error
}

type callerKey struct{}

// WithCaller returns the context for the calls of c.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// BeginCall announces a call that passes no gate; see Caller.BeginCall.
func BeginCall(ctx context.Context, key string) { callerOf(ctx).BeginCall(key) }

func callerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return background{}
}

// background is the Caller of all work that belongs to no request. Its workers bound their own number.
type background struct{}

func (background) BeginCall(string) Class { return Ordinary }
func (background) Network() netip.Addr    { return netip.Addr{} }

func (background) BeginWait(string) (Wait, error) {
	return Wait{End: func(bool) error { return nil }}, nil
}
