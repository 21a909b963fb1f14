package request

import "context"

// Connection is the connection of a client, as its listener counts it.
type Connection interface {
	// BeginWait marks the connection as waiting until end is called. Meanwhile a full listener may
	// call displace, and then accept a new connection in place of this one.
	BeginWait(displace func()) (end func())
}

type countedConnectionKey struct{}

// WithConnection returns the context for the requests of c.
func WithConnection(ctx context.Context, c Connection) context.Context {
	return context.WithValue(ctx, countedConnectionKey{}, c)
}

// ConnectionOf returns the connection of a request, or nil.
func ConnectionOf(ctx context.Context) Connection {
	c, _ := ctx.Value(countedConnectionKey{}).(Connection)
	return c
}

// OfferConnection lets a full listener take the connection of a waiting request, until end is
// called. This keeps waiting requests from occupying all connections. The listener calls displace,
// which must end the wait. A connection of HTTP/2 or of a combined request is not offered, because
// it serves other requests too.
func (in *Input) OfferConnection(displace func()) (end func()) {
	r := in.HTTP
	conn := ConnectionOf(r.Context())
	if conn == nil || r.ProtoMajor != 1 || in.Part != nil {
		return func() {}
	}
	return conn.BeginWait(displace)
}
