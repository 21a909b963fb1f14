package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/yamux"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/task"
)

// Call calls a member. After an error the outcome is unknown, unless NotApplied reports true.
func (c *Transport) Call(ctx context.Context, to raft.Server, kind byte, arg []byte) ([]byte, error) {
	send := c.callOnStream
	switch kind {
	case CallProposeTimed, CallPropose, CallReadIndex, CallTerm, CallInfo:
		if len(arg) <= maxMuxPayload {
			send = c.callOnMux
		}
	}
	r, err := send(ctx, to, kind, arg)
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", to.Address, err)
	}
	return r.outcome(string(to.Address))
}

// CallAddress makes a small call to whichever member answers at addr. It opens a new connection, so
// the handshake authenticates the node that has the address now.
func (c *Transport) CallAddress(ctx context.Context, addr string, kind byte, arg []byte) ([]byte, error) {
	timeout := peertls.DialTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(deadline)), time.Millisecond)
	}
	conn, err := c.cfg.Dial(peertls.ProtoMux, raft.Server{Address: raft.ServerAddress(addr)}, timeout)
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", addr, NotSentError{err})
	}
	mux := newMuxClient(writeDeadlineConn{conn}, c.cfg.Tasks.Go)
	defer mux.close()
	r, err := mux.call(ctx, kind, arg)
	if err != nil {
		return nil, fmt.Errorf("calling %s: %w", addr, err)
	}
	return r.outcome(addr)
}

// CallTwice sends a small, idempotent call on both connections to a peer, and returns the first response.
// Lost packets can stall one connection for seconds, but rarely both. Without a response, the outcome is unknown.
func (c *Transport) CallTwice(ctx context.Context, to raft.Server, kind byte, arg []byte) (_ []byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies, failures := make(chan reply, 2), make(chan error, 2)
	for _, send := range []func(context.Context, raft.Server, byte, []byte) (reply, error){c.callOnMux, c.callOnStream} {
		started := c.cfg.Tasks.Go(func() {
			if r, err := send(ctx, to, kind, arg); err != nil {
				failures <- err
			} else {
				replies <- r
			}
		})
		if !started {
			failures <- net.ErrClosed
		}
	}
	for range 2 {
		select {
		case r := <-replies:
			return r.outcome(string(to.Address))
		case err = <-failures:
		}
	}
	return nil, fmt.Errorf("calling %s: %v", to.Address, err)
}

// callOnMux makes a call on the mux connection.
func (c *Transport) callOnMux(ctx context.Context, to raft.Server, kind byte, arg []byte) (reply, error) {
	p, err := c.peer(ctx, to)
	if err != nil {
		return reply{}, NotSentError{err}
	}
	return p.mux.call(ctx, kind, arg)
}

// callOnStream makes a call on a new yamux stream.
func (c *Transport) callOnStream(ctx context.Context, to raft.Server, kind byte, arg []byte) (reply, error) {
	st, err := c.OpenStream(ctx, to)
	if err != nil {
		return reply{}, NotSentError{err}
	}
	defer st.Close()
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(TimeoutOf(kind))
	}
	st.SetDeadline(deadline)
	// Cancelling ends the read below.
	stop := context.AfterFunc(ctx, func() { st.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := WriteFrame(st, kind, arg); err != nil {
		return reply{}, err
	}
	status, out, err := ReadFrame(bufio.NewReaderSize(st, 4096))
	return reply{status, out}, err
}

// retractionDelay is the pause before Retract checks a connection again. It gives the kernel time
// to retransmit a packet that was lost just before the first check.
const retractionDelay = 300 * time.Millisecond

// Retract keeps an abandoned call from reaching a member late. Call it after giving up a call
// without an answer. If the link to the member is cut, Retract resets both connections, which
// discards the bytes that the member has not received. All other calls to the member then fail too.
// Retract does not wait.
func (c *Transport) Retract(to raft.Server) {
	to.Suffrage = 0
	c.mu.Lock()
	p := c.peers[to]
	c.mu.Unlock()
	if p == nil || p.resetIfStalled() {
		return
	}
	c.cfg.Tasks.Go(func() {
		task.Sleep(c.cfg.Tasks.Context(), retractionDelay+2*c.Distance(to))
		p.resetIfStalled()
	})
}

// OpenStream opens a yamux stream to a member.
func (c *Transport) OpenStream(ctx context.Context, to raft.Server) (net.Conn, error) {
	p, err := c.peer(ctx, to)
	if err != nil {
		return nil, err
	}
	return p.session.OpenStream()
}

// peer holds the two connections to another node: a mux connection for frequent calls, and a yamux
// session for rare and large ones. They are closed together, so the session's keep-alive covers
// both.
type peer struct {
	session *yamux.Session
	mux     *muxClient
	conns   [2]net.Conn // the network connections of session and mux
}

func (p *peer) alive() bool { return !p.session.IsClosed() && !p.mux.closed() }

func (p *peer) close() {
	p.mux.close()
	p.session.Close()
}

func (p *peer) resetIfStalled() (reset bool) {
	for _, conn := range p.conns {
		if peertls.ResetIfStalled(conn) {
			reset = true
		}
	}
	if reset {
		p.close()
	}
	return reset
}

// closeTogether closes both connections when one has ended.
func (p *peer) closeTogether() {
	select {
	case <-p.session.CloseChan():
	case <-p.mux.done:
	}
	p.close()
}

// keepAlive closes the connections when the peer misses a ping. The keep-alive of yamux would do
// the same, but its timer is not aligned with task.Tick, so it would cause extra wake-ups in both
// processes.
func (p *peer) keepAlive(interval time.Duration) {
	defer p.close()
	for {
		select {
		case <-p.session.CloseChan():
			return
		case <-task.Tick(interval):
		}
		if _, err := p.session.Ping(); err != nil {
			return
		}
	}
}

// pendingDial is a dial that all concurrent callers share. A paused process accepts connections
// without answering, so a dial per caller would pile up connections.
type pendingDial struct {
	done chan struct{}
	peer *peer
	err  error
}

// peer returns the connections to a member, dialing if necessary. If ctx ends, the dial continues for
// later callers.
func (c *Transport) peer(ctx context.Context, to raft.Server) (*peer, error) {
	to.Suffrage = 0 // a member keeps its connections when it becomes a voter
	c.mu.Lock()
	if p := c.peers[to]; p != nil && p.alive() && !c.closed {
		c.mu.Unlock()
		return p, nil
	}
	d := c.dials[to]
	if d == nil {
		d = &pendingDial{done: make(chan struct{})}
		if c.closed || !c.cfg.Tasks.Go(func() { c.dial(to, d) }) {
			c.mu.Unlock()
			return nil, net.ErrClosed
		}
		c.dials[to] = d
	}
	c.mu.Unlock()
	select {
	case <-d.done:
		return d.peer, d.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Refused yields the IDs of members whose host has refused a connection. An ID is dropped if the
// previous one was not received yet.
func (c *Transport) Refused() <-chan raft.ServerID { return c.refused }

// dial connects to a member and completes d.
func (c *Transport) dial(to raft.Server, d *pendingDial) {
	d.peer, d.err = c.connect(to)
	if errors.Is(d.err, syscall.ECONNREFUSED) {
		select {
		case c.refused <- to.ID:
		default:
		}
	}
	c.mu.Lock()
	delete(c.dials, to)
	if d.err == nil && c.closed {
		d.peer.close()
		d.peer, d.err = nil, net.ErrClosed
	}
	if d.err == nil {
		c.peers[to] = d.peer
	}
	c.mu.Unlock()
	close(d.done)
}

func (c *Transport) connect(to raft.Server) (*peer, error) {
	conn, err := c.cfg.Dial(peertls.ProtoCalls, to, peertls.DialTimeout)
	if err != nil {
		return nil, err
	}
	s, err := yamux.Client(&coalescingConn{Conn: conn}, yamuxClientConfig())
	if err != nil {
		conn.Close()
		return nil, err
	}
	stream, err := c.cfg.Dial(peertls.ProtoMux, to, peertls.DialTimeout)
	if err != nil {
		s.Close()
		return nil, err
	}
	mux := newMuxClient(writeDeadlineConn{stream}, c.cfg.Tasks.Go)
	p := &peer{session: s, mux: mux, conns: [2]net.Conn{conn, stream}}
	keepAlive := func() { p.keepAlive(clientKeepAlive) }
	if !c.cfg.Tasks.Go(p.closeTogether) || !c.cfg.Tasks.Go(keepAlive) {
		p.close()
		return nil, net.ErrClosed
	}
	return p, nil
}

// muxWriteTimeout is how long a write to a mux connection may take before the peer counts as lost.
const muxWriteTimeout = 10 * time.Second

// writeDeadlineConn sets a deadline for each write.
type writeDeadlineConn struct{ net.Conn }

// Write implements net.Conn.
func (c writeDeadlineConn) Write(b []byte) (int, error) {
	c.SetWriteDeadline(time.Now().Add(muxWriteTimeout))
	return c.Conn.Write(b)
}
