package stall

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"
)

// instant is a reading of the monotonic clock, which costs half as much as time.Now.
type instant = time.Duration

var origin = time.Now()

func now() instant { return time.Since(origin) }

// Conn is a connection. It waits for its client whenever the server works on none of its requests: during
// handshakes and headers, between requests, and while all requests wait for the client.
type Conn struct {
	socket io.Closer
	serial Request // reused by the requests of HTTP/1, so that they allocate nothing

	mu       sync.Mutex
	working  int     // the requests that do not wait for the client
	stallsAt instant // applies while working is 0
	dropped  bool
}

// NewConn returns a Conn that waits for its first request. Dropping it closes socket, which must not block.
func NewConn(socket io.Closer) *Conn {
	c := &Conn{socket: socket, stallsAt: now() + RequestPatience}
	c.serial.conn = c
	return c
}

type requestKey struct{}

// Context returns the context for the requests of c, in which Of finds them.
func (c *Conn) Context(parent context.Context) context.Context {
	return context.WithValue(parent, requestKey{}, &c.serial)
}

// Of returns the request to which ctx belongs, or nil if it has not arrived on a Conn.
func Of(ctx context.Context) *Request {
	r, _ := ctx.Value(requestKey{}).(*Request)
	return r
}

// SetIdle records that all responses have been sent.
func (c *Conn) SetIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stallsAt = now() + RequestPatience
}

// Serve runs h for a request of HTTP/1.
func (c *Conn) Serve(h http.Handler, w http.ResponseWriter, r *http.Request) { c.serial.serve(h, w, r) }

// ServeStream runs h for a request of HTTP/2. The stream counts in streams until its response has been sent.
// net/http sends the rest only after ServeStream has returned, when nobody can watch or reset the stream, so
// ServeStream flushes.
func (c *Conn) ServeStream(h http.Handler, w http.ResponseWriter, r *http.Request, streams *Pool, owner Owner) {
	stream := &Request{conn: c}
	streams.Add(stream, owner, 1)
	defer streams.Add(stream, owner, -1)
	response := &smallResponse{ResponseWriter: w}
	serveAndFlush := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r)
		response.declareLength(r.Method)
		stream.writer.Flush()
	})
	stream.serve(serveAndFlush, response, r.WithContext(context.WithValue(r.Context(), requestKey{}, stream)))
}

// beginWork returns false if the connection has been dropped.
func (c *Conn) beginWork() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.working++
	return !c.dropped
}

func (c *Conn) endWork(stallsAt instant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.working--
	c.stallsAt = max(c.stallsAt, stallsAt)
}

func (c *Conn) stalledSince() (since instant, waits bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stallsAt, c.working == 0
}

func (c *Conn) dropIfStalledAt(t instant) bool {
	c.mu.Lock()
	stalled := c.working == 0 && c.stallsAt <= t
	c.dropped = c.dropped || stalled
	c.mu.Unlock()
	if stalled {
		c.socket.Close()
	}
	return stalled
}
