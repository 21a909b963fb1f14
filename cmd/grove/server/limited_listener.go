package server

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/pires/go-proxyproto"

	"github.com/tokengrove/grove/httpapi"
	apilimit "github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/internal/stall"
)

// limitedListener bounds the open connections. At a limit, a new connection replaces one that waits for its
// client, or else one that waits for another system. If there is none, the new one is closed immediately, so a
// flood neither fills the accept queue nor exhausts file descriptors.
type limitedListener struct {
	net.Listener
	limits  connectionLimits
	plain   bool // no TLS, so a refusal can be an HTTP response
	log     hclog.Logger
	proxies httpapi.Proxies // exempt from the per-client limit
	conns   stall.Pool
	streams stall.Pool // of HTTP/2

	mu          sync.Mutex
	all         connectionGroup
	clients     map[netip.Addr]*connectionGroup // empty groups are deleted
	lastWarning time.Time                       // for rate-limiting the log
}

// connectionGroup holds the connections to which one limit applies.
type connectionGroup struct {
	open    int
	offered list.List // of those whose request waits for another system, the longest wait first
}

func limitListener(l net.Listener, c connectionLimits, plain bool, log hclog.Logger) *limitedListener {
	return &limitedListener{Listener: l, limits: c, plain: plain, log: log, clients: map[netip.Addr]*connectionGroup{}}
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
		c := &limitedConn{Conn: raw, watch: stall.NewConn(raw), listener: l, client: clientOf(raw.RemoteAddr())}
		if l.admit(c, l.proxies.Include(raw.RemoteAddr().String())) {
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

// admit counts c, and reports false if there is no room.
func (l *limitedListener) admit(c *limitedConn, proxy bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	hasRoom := true
	switch own := l.clients[c.client]; {
	case !proxy && own != nil && own.open >= l.limits.PerClient:
		hasRoom = l.makeRoom(c, own, c.client)
	case l.all.open >= l.limits.Total:
		hasRoom = l.makeRoom(c, &l.all, nil)
	}
	if !hasRoom {
		return false
	}
	if c.siblings = l.clients[c.client]; c.siblings == nil {
		c.siblings = new(connectionGroup)
		l.clients[c.client] = c.siblings
	}
	l.all.open++
	c.siblings.open++
	l.conns.Add(c, c.client, 1)
	return true
}

// makeRoom frees a place for c in a full group. owner is nil for the group of all clients.
func (l *limitedListener) makeRoom(c *limitedConn, full *connectionGroup, owner stall.Owner) bool {
	if stalled, ok := l.conns.Drop(owner).(*limitedConn); ok {
		l.warnOfLimit("connection limit reached: closing connections that wait for their clients", stalled)
		l.forget(stalled)
		return true
	}
	if full.offered.Len() == 0 {
		l.warnOfLimit("connection limit reached: refusing connections", c)
		return false
	}
	l.warnOfLimit("connection limit reached: ending the requests that have waited longest", c)
	waiting := full.offered.Front().Value.(*limitedConn)
	l.forget(waiting)
	waiting.displaced.Store(true)
	waiting.displace()
	return true
}

func (l *limitedListener) warnOfLimit(message string, c *limitedConn) {
	if time.Since(l.lastWarning) <= 10*time.Second {
		return
	}
	l.lastWarning = time.Now()
	ofClient := 0
	if own := l.clients[c.client]; own != nil {
		ofClient = own.open
	}
	l.log.Warn(message, "listener", l.Addr(), "open", l.all.open, "client", c.client, "of_client", ofClient)
}

// forget frees the room of c, unless that has happened. The caller holds l.mu.
func (l *limitedListener) forget(c *limitedConn) {
	if c.siblings == nil {
		return
	}
	c.withdrawOffer()
	l.conns.Add(c, c.client, -1)
	l.all.open--
	if c.siblings.open--; c.siblings.open == 0 {
		delete(l.clients, c.client)
	}
	c.siblings = nil
}

// watchClients records when the requests of a limitedListener wait for their clients. A stream of HTTP/2 takes as
// much memory as a connection, so stalled streams give way beyond the same number. No stream is refused.
func watchClients(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, counted := request.ConnectionOf(r.Context()).(*limitedConn)
		if !counted {
			next.ServeHTTP(w, r)
			return
		}
		if r.ProtoMajor == 1 {
			c.watch.Serve(next, w, r)
			return
		}
		l := c.listener
		l.streams.Trim(l.limits.Total)
		c.watch.ServeStream(next, w, r, &l.streams, c.client)
	})
}

// trackIdleness is an http.Server.ConnState.
func trackIdleness(conn net.Conn, state http.ConnState) {
	c, ok := countedConn(conn)
	switch {
	case !ok || state != http.StateIdle:
	case c.displaced.Load():
		c.Conn.Close() // it has sent its response
	default:
		c.watch.SetIdle()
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

// watch names the embedded stall.Conn of a limitedConn.
type watch = stall.Conn

// limitedConn is a connection that a limitedListener counts.
type limitedConn struct {
	net.Conn
	*watch
	listener  *limitedListener
	client    netip.Addr
	displaced atomic.Bool

	// The listener's mutex guards the rest.
	siblings          *connectionGroup // the connections of the client; nil once this one no longer counts
	displace          func()           // ends the wait of its request; nil without one
	inAll, inSiblings *list.Element    // nil unless it is offered
}

// BeginWait implements request.Connection.
func (c *limitedConn) BeginWait(displace func()) (end func()) {
	l := c.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.siblings == nil || c.displace != nil { // a page makes several calls at once
		return func() {}
	}
	c.displace = displace
	c.inAll, c.inSiblings = l.all.offered.PushBack(c), c.siblings.offered.PushBack(c)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		c.displace = nil
		c.withdrawOffer()
	}
}

// withdrawOffer needs the listener's mutex.
func (c *limitedConn) withdrawOffer() {
	if c.inAll != nil {
		c.listener.all.offered.Remove(c.inAll)
		c.siblings.offered.Remove(c.inSiblings)
		c.inAll, c.inSiblings = nil, nil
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
