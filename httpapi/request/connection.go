package request

import "context"

// Connection is the connection of a client, as its listener counts it.
type Connection interface {
	// BeginWait lets a full listener call displace, and then give the room of the connection to a new one.
	BeginWait(displace func()) (end func())
}

type countedConnectionKey struct{}

// WithConnection returns the context for the requests of c.
func WithConnection(ctx context.Context, c Connection) context.Context {
	return context.WithValue(ctx, countedConnectionKey{}, c)
}

// OfferConnection keeps requests that wait from taking all connections of a listener. A full one calls displace,
// which must end the wait. A connection of HTTP/2, or of a combined request, serves other requests too.
func (in *Input) OfferConnection(displace func()) (end func()) {
	r := in.HTTP
	conn, ok := r.Context().Value(countedConnectionKey{}).(Connection)
	if !ok || r.ProtoMajor != 1 || in.Part != nil {
		return func() {}
	}
	return conn.BeginWait(displace)
}
