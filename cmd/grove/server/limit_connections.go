package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/httpapi"
	apilimit "github.com/tokengrove/grove/httpapi/limit"
)

// connectionLimits limit the connections of one API listener. A client is an IPv4 address or an
// IPv6 /64 network. Zero selects the defaults below.
type connectionLimits struct{ Total, PerClient int }

const (
	defaultMaxConnections = 16384
	defaultMaxPerClient   = 8192
	// reservedFiles is the number of file descriptors reserved for the Raft log, snapshots and peer
	// connections, with a margin.
	reservedFiles = 512
)

func (c connectionLimits) validate() error {
	switch {
	case c.Total < 0 || c.PerClient < 0:
		return errors.New("max_connections and max_connections_per_client cannot be negative")
	case c.Total > 0 && c.PerClient > c.Total:
		return fmt.Errorf("max_connections_per_client = %d is above max_connections = %d", c.PerClient, c.Total)
	}
	return nil
}

// withDefaults replaces zero values with their defaults.
func (c connectionLimits) withDefaults() connectionLimits {
	c.Total = cmp.Or(c.Total, max(defaultMaxConnections, c.PerClient))
	c.PerClient = cmp.Or(c.PerClient, min(defaultMaxPerClient, c.Total))
	return c
}

// fitFileLimit scales the connection limits down to fit the open file limit, files (0 if unknown).
// A node without free descriptors could not write its log or reach its peers.
func fitFileLimit(listeners []listenerConfig, files int, log hclog.Logger) {
	total := 0
	for i := range listeners {
		c := listeners[i].connections.withDefaults()
		listeners[i].connections = c
		total += c.Total
	}
	if files == 0 || total+reservedFiles <= files {
		return
	}
	room := max(files-reservedFiles, files/2)
	for i := range listeners {
		c := &listeners[i].connections
		c.Total = max(1, c.Total*room/total)
		c.PerClient = min(c.PerClient, c.Total)
	}
	log.Warn("the system's limit of open files is too low for the configured connections, so fewer are accepted; "+
		"raise the limit (ulimit -n, LimitNOFILE) or lower max_connections",
		"files", files, "configured", total, "needed", total+reservedFiles, "taken", room)
}

// limitedListener closes excess connections immediately, so a flood neither fills the accept queue
// nor exhausts file descriptors.
type limitedListener struct {
	net.Listener
	limits  connectionLimits
	plain   bool // no TLS, so a refusal can be an HTTP response
	log     hclog.Logger
	proxies httpapi.Proxies // exempt from the per-client limit

	mu          sync.Mutex
	open        int
	clients     map[netip.Addr]int // open connections; zero counts are deleted
	lastWarning time.Time          // for rate-limiting the log
}

func limitListener(l net.Listener, c connectionLimits, plain bool, log hclog.Logger) *limitedListener {
	return &limitedListener{Listener: l, limits: c, plain: plain, log: log, clients: map[netip.Addr]int{}}
}

// refusedConnection is the response to an excess connection without TLS.
const refusedConnection = "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\nRetry-After: " +
	"1\r\nConnection: close\r\nContent-Length: 79\r\n\r\n" +
	`{"errors":["this node is overloaded: too many connections; nothing was done"]}` + "\n"

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		client := clientOf(c.RemoteAddr())
		if l.acquire(client, l.proxies.Include(c.RemoteAddr().String())) {
			return &limitedConn{Conn: c, listener: l, client: client}, nil
		}
		if l.plain {
			// The send buffer of a new connection is empty, so the write does not block.
			c.SetWriteDeadline(time.Now().Add(time.Second))
			c.Write([]byte(refusedConnection)) // best effort
		}
		c.Close()
	}
}

// acquire counts a connection of client, and reports false if it is beyond the limits.
func (l *limitedListener) acquire(client netip.Addr, proxy bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open < l.limits.Total && (proxy || l.clients[client] < l.limits.PerClient) {
		l.open++
		l.clients[client]++
		return true
	}
	if now := time.Now(); now.Sub(l.lastWarning) > 10*time.Second {
		l.lastWarning = now
		l.log.Warn("connection limit reached: refusing connections", "listener", l.Addr(), "open", l.open,
			"client", client, "of_client", l.clients[client])
	}
	return false
}

func (l *limitedListener) release(client netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	if l.clients[client]--; l.clients[client] == 0 {
		delete(l.clients, client)
	}
}

// limitedConn releases its slot in the listener when it is closed.
type limitedConn struct {
	net.Conn
	listener *limitedListener
	client   netip.Addr
	once     sync.Once
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.once.Do(func() { c.listener.release(c.client) })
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
