// Package peertls secures the connections between nodes. One TCP port serves Raft, RPC and
// enrollment. Every connection uses TLS 1.3, which is mutual except for the public offer of
// admission. ALPN selects the protocol. Store holds the credentials, and Port accepts and dials.
// docs/cluster.md has the threat model.
package peertls

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/task"
)

// linkOK is the byte that the server writes after the handshake. In TLS 1.3 the client cannot tell
// earlier that its certificate was accepted.
const linkOK byte = 0

// DialTimeout bounds a TCP connect and a TLS handshake.
const DialTimeout = 2 * time.Second

// PortConfig holds the dependencies of a Port. All fields are required.
type PortConfig struct {
	Logger hclog.Logger
	Tasks  *task.Group
	TLS    *Store
	// Advertised is the address at which peers reach the port.
	Advertised string
	// Dial opens a plain connection.
	Dial func(addr string, timeout time.Duration) (net.Conn, error)
	// ExpectedNode returns the ID of the node that must answer at addr, or "" if any member may.
	ExpectedNode func(addr string) string
}

// Port accepts and dials the connections between members. It tracks all open connections, so that
// none outlives the node.
type Port struct {
	listener   net.Listener
	cfg        PortConfig
	raft       chan net.Conn
	raftClosed chan struct{} // see RaftConnectionClosed
	closed     chan struct{}
	handshakes handshakeLimit

	mu        sync.Mutex
	open      map[*link]bool
	addresses map[string]string // self-reported addresses of other nodes, by ID
	isClosed  bool
}

// link is a connection that its Port tracks until it is closed.
type link struct {
	net.Conn
	port    *Port
	version uint64 // the version of the CA bundle when the connection was opened
}

// Close implements net.Conn.
func (c *link) Close() error {
	c.port.mu.Lock()
	delete(c.port.open, c)
	c.port.mu.Unlock()
	return c.Conn.Close()
}

// NewPort returns a Port that owns l.
func NewPort(cfg PortConfig, l net.Listener) *Port {
	return &Port{
		listener: l, cfg: cfg, raft: make(chan net.Conn, 16), raftClosed: make(chan struct{}, 1),
		closed: make(chan struct{}), open: map[*link]bool{}, addresses: map[string]string{},
	}
}

// track registers a connection, or closes it if the port is closed.
func (p *Port) track(conn net.Conn) net.Conn {
	c := &link{Conn: conn, port: p, version: p.cfg.TLS.version()}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosed {
		conn.Close()
	} else {
		p.open[c] = true
	}
	return c
}

// Close closes the listener and all connections abruptly, as a process exit would.
func (p *Port) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosed {
		return
	}
	p.isClosed = true
	close(p.closed)
	p.listener.Close()
	for c := range p.open {
		c.Conn.Close()
	}
}

// CloseOlderThan closes the connections that were opened under an older CA bundle. Their users
// retry on new connections.
func (p *Port) CloseOlderThan(version uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		if c.version < version {
			c.Conn.Close()
		}
	}
}

// Serve accepts connections until Close. It passes Raft connections to the StreamLayer, and calls
// handle on a new goroutine for all others. handle must close the connection.
func (p *Port) Serve(handle func(*tls.Conn)) {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			select {
			case <-p.closed:
				return
			case <-time.After(50 * time.Millisecond): // out of descriptors: try again
				continue
			}
		}
		from := remoteHost(conn)
		if !p.handshakes.tryAcquire(from) {
			conn.Close()
			continue
		}
		conn = p.track(conn)
		if !p.cfg.Tasks.Go(func() { p.accept(conn, from, handle) }) {
			conn.Close()
		}
	}
}

// accept performs the TLS handshake and dispatches the connection.
func (p *Port) accept(conn net.Conn, from string, handle func(*tls.Conn)) {
	conn.SetDeadline(time.Now().Add(DialTimeout))
	sec := tls.Server(conn, p.cfg.TLS.serverConfig())
	err := sec.Handshake()
	if err == nil {
		_, err = sec.Write([]byte{linkOK})
	}
	p.handshakes.release(from)
	if err != nil {
		p.cfg.Logger.Warn("refused a connection", "from", conn.RemoteAddr(), "error", err)
		conn.Close()
		return
	}
	conn.SetDeadline(time.Time{})
	if sec.ConnectionState().NegotiatedProtocol == ProtoRaft {
		p.handToRaft(sec)
		return
	}
	handle(sec)
}

// Dial connects to the member at addr. If the Raft configuration has a node at that address, only
// that node is accepted.
func (p *Port) Dial(proto, addr string, timeout time.Duration) (net.Conn, error) {
	cfg, err := p.cfg.TLS.ClientConfig(proto, p.cfg.ExpectedNode(addr))
	if err != nil {
		return nil, err
	}
	return p.DialTLS(addr, timeout, cfg)
}

// DialTLS connects to addr and returns when both sides have accepted each other.
func (p *Port) DialTLS(addr string, timeout time.Duration, cfg *tls.Config) (net.Conn, error) {
	conn, err := p.cfg.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	conn = p.track(conn)
	conn.SetDeadline(time.Now().Add(timeout))
	sec := tls.Client(conn, cfg)
	if err = sec.Handshake(); err == nil {
		if _, err = io.ReadFull(sec, make([]byte, 1)); err != nil {
			err = fmt.Errorf("the peer refused the connection: %w", err)
		}
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS connection to %s: %w", addr, err)
	}
	conn.SetDeadline(time.Time{})
	return sec, nil
}
