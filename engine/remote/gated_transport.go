package remote

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

// gatedTransport sends each request through the gate of its server, and fails oversized responses with an
// http.MaxBytesError. A request keeps its place until the body of its response is closed.
type gatedTransport struct {
	*http.Transport
	outside *Outside
	timeout Timeout
	maxBody int64
	silence Timeout
}

// RoundTrip implements http.RoundTripper.
func (t gatedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	const name = "the server"
	ctx, timeout := r.Context(), t.timeout
	if _, hasDeadline := ctx.Deadline(); !hasDeadline && timeout == 0 {
		timeout = Background
	}
	p, err := t.outside.enter(ctx, Target{Key: r.URL.Scheme + "://" + r.URL.Host, Name: name, Prompt: t.silence.Duration() / 2})
	if err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	calling, cancel := timeout.Start(ctx)
	if t.silence > 0 {
		calling = untilSilent(calling, p, t.silence.Duration())
	}
	rs, err := t.send(calling, r)
	if err != nil {
		cancel()
		p.leave(ctx, Failure(name, err))
		return nil, err
	}
	end := sync.OnceFunc(func() {
		cancel()
		p.release(answered)
	})
	rs.Body = http.MaxBytesReader(nil, gatedBody{rs.Body, phase.Of(ctx), t.outside.NewAnswerMemory(calling), end}, t.maxBody)
	return rs, nil
}

// untilSilent returns a context that ends when the server has answered no call for that long. ctx must end.
func untilSilent(ctx context.Context, p *place, limit time.Duration) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for left := limit; left > 0 && ctx.Err() == nil; left = limit - p.silence() {
			select {
			case <-time.After(left):
			case <-ctx.Done():
			}
		}
		cancel(context.DeadlineExceeded)
	}()
	return ctx
}

// send discards a response that arrives after the deadline. A server that notices the closing connection may abort
// its work and still respond. http.Transport would return that response instead of the timeout.
func (t gatedTransport) send(ctx context.Context, r *http.Request) (*http.Response, error) {
	defer phase.Begin(ctx, phase.Outside).End()
	rs, err := t.Transport.RoundTrip(r.WithContext(ctx))
	if err == nil && ctx.Err() != nil {
		rs.Body.Close()
		return nil, context.Cause(ctx)
	}
	return rs, err
}

// bodyCopies is the memory for one byte of a body, with the growth of its buffer and with its decoded form.
const bodyCopies = 4

// gatedBody marks the waits for the body of a response, counts its memory, and ends the call when it
// is closed.
type gatedBody struct {
	io.ReadCloser
	timeline *phase.Timeline // may be nil
	memory   *AnswerMemory
	end      func()
}

// Read implements io.Reader.
func (b gatedBody) Read(p []byte) (int, error) {
	defer b.timeline.Begin(phase.Outside).End()
	n, err := b.ReadCloser.Read(p[:min(len(p), maxRead)])
	if ended := b.memory.Grow(n * bodyCopies); ended != nil {
		return 0, ended
	}
	return n, err
}

// Close implements io.Closer.
func (b gatedBody) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}
