package remote

import (
	"context"
	"net/netip"
)

// Caller is the request for which an engine calls another system. Only the goroutine of that request uses it.
type Caller interface {
	// BeginCall frees all that other requests wait for, such as the request's slot. It reports whether the
	// previous call of the request had the same key.
	BeginCall(key string) (again bool)
	// BeginWait fails if the node has no memory for another waiting request. Otherwise end must follow the wait.
	// If end fails, the request may not make its call.
	BeginWait(key string) (end func(admitted bool) error, err error)
	// Network identifies the client, which takes turns with the others.
	Network() netip.Addr
	// Gone is closed when the client has left.
	Gone() <-chan struct{}
}

type callerKey struct{}

// WithCaller returns the context for the calls of c.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

func callerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return background{}
}

// background is the Caller of all work that belongs to no request. Its workers bound their own number.
type background struct{}

func (background) BeginCall(string) bool { return false }
func (background) Network() netip.Addr   { return netip.Addr{} }
func (background) Gone() <-chan struct{} { return nil }

func (background) BeginWait(string) (func(bool) error, error) {
	return func(bool) error { return nil }, nil
}
