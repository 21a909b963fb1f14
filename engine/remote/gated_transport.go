package remote

import (
	"context"
	"io"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/internal/phase"
)

// gatedTransport sends each request through the gate of its server, and fails oversized responses with an
// http.MaxBytesError. A request keeps its place until the body of its response is closed.
type gatedTransport struct {
	*http.Transport
	outside *Outside
	timeout Timeout
	maxBody int64
	places  int
}

// RoundTrip implements http.RoundTripper.
func (t gatedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	const name = "the server"
	ctx, timeout := r.Context(), t.timeout
	if _, hasDeadline := ctx.Deadline(); !hasDeadline && timeout == 0 {
		timeout = Background
	}
	p, err := t.outside.enter(ctx, Target{Key: r.URL.Scheme + "://" + r.URL.Host, Name: name, Places: t.places})
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	calling, cancel := timeout.Start(ctx)
	rs, err := t.send(calling, r)
	if err != nil {
		// The calls of this node may have filled a queue at the server. That is no failure of the server.
		if calling.Err() != nil && ctx.Err() == nil && p.hasAnsweredWithin(timeout.Duration()) {
			err = &CallError{Name: name, Reason: "is busy: it answers other calls, but did not answer this one in time"}
		}
		cancel()
		p.leave(ctx, Failure(name, err))
		return nil, err
	}
	end := sync.OnceFunc(func() {
		cancel()
		p.release(answered)
	})
	rs.Body = http.MaxBytesReader(nil, gatedBody{rs.Body, phase.Of(ctx), end}, t.maxBody)
	return rs, nil
}

// send discards a response that arrives after the deadline. A server that notices the closing connection may abort
// its work and still respond. http.Transport would return that response instead of the timeout.
func (t gatedTransport) send(ctx context.Context, r *http.Request) (*http.Response, error) {
	defer phase.Begin(ctx, phase.Outside).End()
	rs, err := t.Transport.RoundTrip(r.WithContext(ctx))
	if err == nil && ctx.Err() != nil {
		rs.Body.Close()
		return nil, ctx.Err()
	}
	return rs, err
}

// gatedBody marks the waits for the body of a response, and ends the call when it is closed.
type gatedBody struct {
	io.ReadCloser
	timeline *phase.Timeline // may be nil
	end      func()
}

// Read implements io.Reader.
func (b gatedBody) Read(p []byte) (int, error) {
	defer b.timeline.Begin(phase.Outside).End()
	return b.ReadCloser.Read(p)
}

// Close implements io.Closer.
func (b gatedBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
