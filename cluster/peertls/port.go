// Package peertls secures the connections between nodes. One TCP port serves Raft, RPC and
// enrollment. Every connection uses TLS 1.3, which is mutual except for the public offer of
// admission. ALPN selects the protocol. Store holds the credentials, and Port accepts and dials.
// docs/cluster-links.md has the threat model.
package peertls

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/task"
)

// The server writes one of these bytes after the handshake. In TLS 1.3 the client cannot tell earlier
// that its certificate was accepted.
const (
	linkOK       byte = 0
	linkReplaced byte = 1 // the server then closes the connection, which is all that earlier releases notice
)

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
	// ConfiguredAddress returns a member's address in the Raft configuration, or "".
	ConfiguredAddress func(raft.ServerID) raft.ServerAddress
	// OnReplaced is called when a peer says that another data directory has replaced this one.
	OnReplaced func(by pki.Name)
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
	addresses  addressBook
	suspended  atomic.Bool
	raftHold   sync.RWMutex // see HoldRaftConnections

	mu       sync.Mutex
	open     map[*link]bool
	isClosed bool
}

// link is a connection that its Port tracks until it is closed.
type link struct {
	net.Conn
	port    *Port
	version uint64                   // the version of the CA bundle when the connection was opened
	peer    atomic.Pointer[pki.Name] // nil unless the handshake has identified a member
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
		closed: make(chan struct{}), open: map[*link]bool{},
	}
}

// track registers a connection, or closes it if the port is closed.
func (p *Port) track(conn net.Conn) *link {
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

// errSuspended is the error of dialing a member from a suspended port.
var errSuspended = errors.New("this process does not act as a member")

// Suspend takes the node out of its cluster's traffic, or returns it. A suspended port closes its
// connections, accepts none, and dials only addresses without an ID.
func (p *Port) Suspend(suspend bool) {
	if p.suspended.Store(suspend); suspend {
		p.CloseOlderThan(math.MaxUint64)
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
		c := p.track(conn)
		if p.suspended.Load() || !p.cfg.Tasks.Go(func() { p.accept(c, from, handle) }) {
			p.handshakes.release(from)
			c.Close()
		}
	}
}

// accept performs the TLS handshake and dispatches the connection.
func (p *Port) accept(conn *link, from string, handle func(*tls.Conn)) {
	conn.SetDeadline(time.Now().Add(DialTimeout))
	sec := tls.Server(conn, p.cfg.TLS.serverConfig())
	err := sec.Handshake()
	if err == nil {
		if err = conn.checkPeer(sec.ConnectionState()); err != nil {
			sec.Write([]byte{linkReplaced})
		} else {
			_, err = sec.Write([]byte{linkOK})
		}
	}
	p.handshakes.release(from)
	if err != nil {
		p.cfg.Logger.Warn("refused a connection", "from", conn.RemoteAddr(), "error", err)
		conn.Close()
		return
	}
	conn.SetDeadline(time.Time{})
	switch sec.ConnectionState().NegotiatedProtocol {
	case ProtoRaft:
		p.handToRaft(sec)
	case ProtoReplaced:
		conn.Close()
		p.cfg.OnReplaced(*conn.peer.Load())
	default:
		handle(sec)
	}
}

// Dial connects to a member. Its certificate decides whether it is the right one, and the address is
// only the first place to look. Only a leader can correct the configuration, and electing one may need
// the votes of nodes that have moved. The error is that of to.Address.
//
// If to has no ID, Dial accepts any member at exactly that address.
func (p *Port) Dial(proto string, to raft.Server, timeout time.Duration) (net.Conn, error) {
	cfg, err := p.cfg.TLS.ClientConfig(proto, string(to.ID))
	switch {
	case err != nil:
		return nil, err
	case to.ID == "":
		return p.DialTLS(string(to.Address), timeout, cfg)
	case p.suspended.Load():
		return nil, errSuspended
	}
	for _, addr := range p.addresses.candidates(to, p.cfg.ConfiguredAddress(to.ID)) {
		conn, failure := p.DialTLS(string(addr), timeout, cfg)
		if failure == nil {
			p.addresses.recordReached(to, addr)
			return conn, nil
		}
		if addr == to.Address {
			err = failure
		}
	}
	return nil, err
}

// DialTLS connects to addr and returns when both sides have accepted each other.
func (p *Port) DialTLS(addr string, timeout time.Duration, cfg *tls.Config) (net.Conn, error) {
	conn, err := p.dialTLS(addr, timeout, cfg)
	if errors.Is(err, errPeerReplaced) {
		p.tellReplaced(addr, timeout)
	}
	return conn, err
}

func (p *Port) dialTLS(addr string, timeout time.Duration, cfg *tls.Config) (net.Conn, error) {
	plain, err := p.cfg.Dial(addr, timeout)
	if err != nil {
		return nil, err
	}
	limitUnsentBytes(plain)
	conn := p.track(plain)
	conn.SetDeadline(time.Now().Add(timeout))
	sec := tls.Client(conn, cfg)
	if err = sec.Handshake(); err == nil {
		var status [1]byte
		if _, err = io.ReadFull(sec, status[:]); err != nil {
			err = fmt.Errorf("the peer refused the connection: %w", err)
		} else if peer, ok := memberOf(sec.ConnectionState()); ok && status[0] == linkReplaced {
			err = ErrReplaced
			p.cfg.OnReplaced(peer)
		} else {
			err = conn.checkPeer(sec.ConnectionState()) // it may have been replaced during the handshake
		}
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS connection to %s: %w", addr, err)
	}
	conn.SetDeadline(time.Time{})
	return sec, nil
}
