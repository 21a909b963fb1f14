package rpc

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/yamux"
)

// maxCallsPerPeer is how many calls of one peer are served at once; the rest wait in the
// peer's streams, which push back.
const maxCallsPerPeer = 64

// handler serves one call.
type Handler func(ctx context.Context, arg []byte) ([]byte, error)

// Handlers are the functions that serve incoming calls.
type Handlers struct {
	Calls map[byte]Handler
	// Inline is tried first for calls on the mux connection. It runs on the reading goroutine and
	// must not block. If it returns false, the call goes to its handler in Calls.
	Inline func(ctx context.Context, kind byte, arg []byte) (result []byte, ok bool)
	// Restore serves CallRestore. It reads the snapshot from in and stream, and writes the outcome.
	Restore func(ctx context.Context, stream net.Conn, in *bufio.Reader, arg []byte)
}

// Register sets the handlers. It is called once, before the first connection is served.
func (c *Transport) Register(h Handlers) { c.handlers = h }

// CallLocal runs this node's own handler for a call.
func (c *Transport) CallLocal(ctx context.Context, kind byte, arg []byte) ([]byte, error) {
	return c.handlers.Calls[kind](ctx, arg)
}

// callerKey is the key of the context value that a handler finds the calling node's ID under.
type callerKey struct{}

// CallerOf returns the ID of the node that calls, as its certificate says; "" for this node's own.
func CallerOf(ctx context.Context) string {
	id, _ := ctx.Value(callerKey{}).(string)
	return id
}

// ServeConn answers the calls of one peer, the node with ID peer, until its connection ends.
func (c *Transport) ServeConn(conn net.Conn, peer string) {
	s, err := yamux.Server(&coalescingConn{Conn: conn}, yamuxConfig())
	if err != nil {
		conn.Close()
		return
	}
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		s.Close()
		return
	}
	c.incoming[s] = true
	c.mu.Unlock()
	defer func() {
		s.Close()
		c.mu.Lock()
		delete(c.incoming, s)
		c.mu.Unlock()
	}()
	ctx := context.WithValue(c.cfg.Tasks.Context(), callerKey{}, peer)
	slots := make(chan struct{}, maxCallsPerPeer)
	for {
		st, err := s.AcceptStream()
		if err != nil {
			return
		}
		slots <- struct{}{} // calls have deadlines, so that this ends
		if !c.cfg.Tasks.Go(func() { c.serveStream(ctx, st); <-slots }) {
			return
		}
	}
}

func (c *Transport) serveStream(ctx context.Context, st *yamux.Stream) {
	defer st.Close()
	st.SetDeadline(time.Now().Add(RequestTimeout))
	in := bufio.NewReaderSize(st, 4096)
	kind, arg, err := ReadFrame(in)
	if err != nil {
		c.cfg.Logger.Warn("bad call", "from", st.RemoteAddr(), "error", err)
		return
	}
	if kind == CallRestore {
		c.handlers.Restore(ctx, st, in, arg)
		return
	}
	st.SetDeadline(time.Now().Add(TimeoutOf(kind)))
	status, out := c.handleCall(ctx, kind, arg)
	WriteFrame(st, status, out)
}

// handleCall runs a call's handler.
func (c *Transport) handleCall(ctx context.Context, kind byte, arg []byte) (status byte, out []byte) {
	h := c.handlers.Calls[kind]
	if h == nil {
		return statusRefused, fmt.Appendf(nil, "unknown call %d", kind)
	}
	ctx, cancel := context.WithTimeout(ctx, TimeoutOf(kind))
	defer cancel()
	return encodeOutcome(h(ctx, arg))
}

// ServeMux is the other end: it answers the calls of one stream until that ends. At most
// maxCallsPerPeer are under way; the rest waits in the stream, which pushes back. The goroutines
// that serve are kept, because a new one would grow its stack anew for every call. What waits for
// nothing is answered at once.
func (c *Transport) ServeMux(conn net.Conn, from string) {
	stream := writeDeadlineConn{conn}
	defer stream.Close()
	ctx := context.WithValue(c.cfg.Tasks.Context(), callerKey{}, from)
	r := bufio.NewReaderSize(stream, 64<<10)
	type job struct {
		call uint32
		kind byte
		arg  []byte
	}
	out, done, jobs := newFrameWriter(stream), make(chan struct{}), make(chan job)
	defer close(done)
	defer close(jobs)
	if !c.cfg.Tasks.Go(func() { out.writeLoop(done); stream.Close() }) {
		return
	}
	work := func(j job) {
		for ok := true; ok; j, ok = <-jobs {
			status, payload := c.handleCall(ctx, j.kind, j.arg)
			out.send(j.call, status, payload)
		}
	}
	head, workers := make([]byte, muxHeaderSize), 0
	for {
		call, kind, arg, err := readMuxFrame(r, head)
		if err != nil {
			return
		}
		if payload, ok := c.handlers.Inline(ctx, kind, arg); ok {
			out.send(call, statusOK, payload)
			continue
		}
		j := job{call, kind, arg}
		select {
		case jobs <- j:
			continue
		default:
		}
		if workers == maxCallsPerPeer {
			jobs <- j // calls have deadlines, so that this ends
			continue
		}
		workers++
		if !c.cfg.Tasks.Go(func() { work(j) }) {
			return
		}
	}
}
