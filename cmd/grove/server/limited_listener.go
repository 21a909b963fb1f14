package server

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/pires/go-proxyproto"

	"github.com/tokengrove/grove/httpapi"
	apilimit "github.com/tokengrove/grove/httpapi/limit"
)

// minIdleTime is the time without a request after which a connection may be closed for a new one. The next
// request of a busy client is probably under way, and closing its connection would leave the outcome unknown.
const minIdleTime = 100 * time.Millisecond

// limitedListener bounds the open connections. At a limit, a new connection replaces the one that has been idle
// longest. If none is idle, the new one is closed immediately, so a flood neither fills the accept queue nor
// exhausts file descriptors.
type limitedListener struct {
	net.Listener
	limits  connectionLimits
	plain   bool // no TLS, so a refusal can be an HTTP response
	log     hclog.Logger
	proxies httpapi.Proxies // exempt from the per-client limit
	now     func() time.Time

	mu          sync.Mutex
	all         *connectionQueue
	clients     map[netip.Addr]*connectionQueue // empty queues are deleted
	lastWarning time.Time                       // for rate-limiting the log
}

func limitListener(l net.Listener, c connectionLimits, plain bool, log hclog.Logger) *limitedListener {
	return &limitedListener{
		Listener: l, limits: c, plain: plain, log: log, now: time.Now,
		all: newConnectionQueue(), clients: map[netip.Addr]*connectionQueue{},
	}
}

// refusedConnection is the response to an excess connection without TLS. Clients recognize by its headers
// that they may repeat the request.
const refusedConnection = "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nRetry-After: " +
	"1\r\nCache-Control: no-store\r\nConnection: close\r\nContent-Length: 79\r\n\r\n" +
	`{"errors":["this node is overloaded: too many connections; nothing was done"]}` + "\n"

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &limitedConn{Conn: raw, listener: l, client: clientOf(raw.RemoteAddr())}
		replaced, ok := l.admit(c, l.proxies.Include(raw.RemoteAddr().String()))
		if replaced != nil {
			replaced.Close()
		}
		if ok {
			return c, nil
		}
		if l.plain {
			// The send buffer of a new connection is empty, so the write does not block.
			raw.SetWriteDeadline(time.Now().Add(time.Second))
			raw.Write([]byte(refusedConnection)) // best effort
		}
		raw.Close()
	}
}

// admit counts c as an idle connection, and reports false if there is no room. The caller must close replaced.
func (l *limitedListener) admit(c *limitedConn, proxy bool) (replaced *limitedConn, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.idleSince = l.now()
	if full := l.fullQueue(c.client, proxy); full != nil {
		idle, waiting := full.longestIdle(), full.longestWaiting()
		switch {
		case idle != nil && c.idleSince.Sub(idle.idleSince) >= minIdleTime:
			l.warnOfLimit("connection limit reached: closing idle connections", c)
			l.forget(idle)
			replaced = idle
		case waiting != nil:
			l.warnOfLimit("connection limit reached: ending the requests that have waited longest", c)
			l.forget(waiting)
			waiting.displaced = true
			waiting.displace()
		default:
			l.warnOfLimit("connection limit reached: refusing connections", c)
			return nil, false
		}
	}
	if c.siblings = l.clients[c.client]; c.siblings == nil {
		c.siblings = newConnectionQueue()
		l.clients[c.client] = c.siblings
	}
	c.inAll, c.inSiblings = l.all.add(c), c.siblings.add(c)
	return replaced, true
}

// fullQueue returns the connections whose limit leaves no room for client, or nil.
func (l *limitedListener) fullQueue(client netip.Addr, proxy bool) *connectionQueue {
	switch own := l.clients[client]; {
	case !proxy && own.len() >= l.limits.PerClient:
		return own
	case l.all.len() >= l.limits.Total:
		return l.all
	}
	return nil
}

func (l *limitedListener) warnOfLimit(message string, c *limitedConn) {
	if now := l.now(); now.Sub(l.lastWarning) > 10*time.Second {
		l.lastWarning = now
		l.log.Warn(message, "listener", l.Addr(), "open", l.all.len(), "client", c.client, "of_client", l.clients[c.client].len())
	}
}

// forget frees the room of c, unless that has happened. The caller holds l.mu.
func (l *limitedListener) forget(c *limitedConn) {
	if c.siblings == nil {
		return
	}
	l.all.order.Remove(c.inAll)
	if c.siblings.order.Remove(c.inSiblings); c.siblings.len() == 0 {
		delete(l.clients, c.client)
	}
	c.siblings = nil
}

// trackIdleness is an http.Server.ConnState. A connection is idle until the headers of a request have arrived, and
// again after the response. A stream of events keeps it busy.
func trackIdleness(conn net.Conn, state http.ConnState) {
	if c, ok := countedConn(conn); ok && (state == http.StateActive || state == http.StateIdle) {
		c.setIdle(state == http.StateIdle)
	}
}

// countedConn returns the limitedConn below TLS and the PROXY protocol.
func countedConn(conn net.Conn) (*limitedConn, bool) {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	if proxied, ok := conn.(*proxyproto.Conn); ok {
		conn = proxied.Raw()
	}
	c, ok := conn.(*limitedConn)
	return c, ok
}

// limitedConn is a connection that a limitedListener counts.
type limitedConn struct {
	net.Conn
	listener *limitedListener
	client   netip.Addr

	// The listener's mutex guards the rest.
	idleSince         time.Time
	siblings          *connectionQueue // the connections of the client; nil once this one no longer counts
	inAll, inSiblings *list.Element
	displace          func() // ends the wait of its request; nil without one
	displaced         bool
}

func (c *limitedConn) setIdle(idle bool) {
	l := c.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !idle:
		c.enter(busyConn)
	case c.displaced:
		c.Conn.Close() // it has sent its response
	default:
		c.idleSince = l.now()
		c.enter(idleConn)
	}
}

// BeginWait implements request.Connection.
func (c *limitedConn) BeginWait(displace func()) (end func()) {
	l := c.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.displace != nil { // a page makes several calls at once
		return func() {}
	}
	c.displace = displace
	c.enter(waitingConn)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		c.displace = nil
		c.enter(busyConn)
	}
}

// enter moves a connection that still counts. The caller holds the listener's mutex.
func (c *limitedConn) enter(state connState) {
	if c.siblings != nil {
		c.listener.all.move(c.inAll, state)
		c.siblings.move(c.inSiblings, state)
	}
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.listener.mu.Lock()
	c.listener.forget(c)
	c.listener.mu.Unlock()
	return c.Conn.Close()
}

// clientOf returns the key under which a remote address counts toward the per-client limit.
func clientOf(a net.Addr) netip.Addr {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return apilimit.ClientNetwork(tcp.AddrPort().Addr())
}
