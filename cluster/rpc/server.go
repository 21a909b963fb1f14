package rpc

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/yamux"
)

// maxCallsPerPeer limits the concurrent calls on one connection. Further calls wait unread, which
// applies backpressure. The limit is high enough for a distant node, which has many batches of
// proposals and requests for a read index in flight.
const maxCallsPerPeer = 256

// Handler serves one call.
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

// callerKey is the context key of the calling node's ID.
type callerKey struct{}

// CallerOf returns the node ID in the caller's certificate, or "" for a local call.
func CallerOf(ctx context.Context) string {
	id, _ := ctx.Value(callerKey{}).(string)
	return id
}

// ServeConn serves a yamux session of the node with ID peer until the connection ends.
func (c *Transport) ServeConn(conn net.Conn, peer string) {
	s, err := yamux.Server(&coalescingConn{Conn: conn}, yamuxServerConfig())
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
		slots <- struct{}{} // cannot block forever: calls have deadlines
		release := sync.OnceFunc(func() { <-slots })
		started := c.cfg.Tasks.Go(func() {
			c.serveStream(ctx, st, release)
			release()
		})
		if !started {
			return
		}
	}
}

func (c *Transport) serveStream(ctx context.Context, st *yamux.Stream, releaseSlot func()) {
	defer st.Close()
	st.SetDeadline(time.Now().Add(RequestTimeout))
	in := bufio.NewReaderSize(st, 4096)
	kind, arg, err := ReadFrame(in)
	if err != nil {
		c.cfg.Logger.Warn("invalid call from a peer", "from", st.RemoteAddr(), "error", err)
		return
	}
	if kind == CallPlugin || kind == CallDatabasePlugin {
		releaseSlot() // a slow plugin must not delay other calls; the caller limits the calls per mount
	}
	if kind == CallRestore {
		c.handlers.Restore(ctx, st, in, arg)
		return
	}
	st.SetDeadline(time.Now().Add(TimeoutOf(kind)))
	if kind == CallRestoreMoment { // the caller closes the stream if an operator cancels the restore
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			in.ReadByte()
			cancel()
		})
		defer watcher.Wait()
		defer st.SetReadDeadline(time.Unix(1, 0))
	}
	status, out := c.handleCall(ctx, kind, arg)
	WriteFrame(st, status, out)
}

// handleCall runs a call's handler.
func (c *Transport) handleCall(ctx context.Context, kind byte, arg []byte) (status byte, out []byte) {
	h := c.handlers.Calls[kind]
	if h == nil {
		return statusRefused, []byte(UnknownCall(kind))
	}
	ctx, cancel := context.WithTimeout(ctx, TimeoutOf(kind))
	defer cancel()
	return encodeOutcome(h(ctx, arg))
}

// ServeMux serves a mux connection of the node with ID from until the connection ends. It runs at
// most maxCallsPerPeer calls at once. Workers are reused, because a new goroutine would have to
// grow its stack for every call.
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
	out := newFrameWriter(stream)
	done := make(chan struct{})
	jobs := make(chan job)
	defer close(done)
	defer close(jobs)
	started := c.cfg.Tasks.Go(func() {
		out.writeLoop(done)
		stream.Close()
	})
	if !started {
		return
	}
	work := func(j job) {
		for ok := true; ok; j, ok = <-jobs {
			status, payload := c.handleCall(ctx, j.kind, j.arg)
			out.send(j.call, status, payload)
		}
	}
	head := make([]byte, muxHeaderSize)
	workers := 0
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
			jobs <- j // cannot block forever: calls have deadlines
			continue
		}
		workers++
		if !c.cfg.Tasks.Go(func() { work(j) }) {
			return
		}
	}
}
