// Package rpc carries calls between members. Arguments and results are bytes. A call succeeds,
// certainly has no effect (see NotApplied), or has an unknown outcome.
//
// Frequent small calls, such as proposals and read indexes, share one mux connection per peer and
// cost one frame in each direction. Other calls use a yamux stream each, which costs six frames and
// a dozen system calls. gRPC would be a large dependency for a few calls, and net/rpc has no
// deadlines.
//
// # Distance
//
// The distance to a member is the round trip of the network: the fastest of three pings that take
// about the same time. It is measured only while it is used (distance.go). It needs its own pings,
// because the time of a commit or a heartbeat cannot tell a distant member from a slow disk.
// Several entries in flight help with the former, but would only queue at the latter.
//
// The distance is subtracted from a measured time before a follower or a leader counts as slow. It
// is also subtracted from the time of a reclaiming entry, which decides the pause before the next
// one.
package rpc

import (
	"encoding/binary"
	"io"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/hashicorp/yamux"

	"github.com/tokengrove/grove/cluster/task"
)

// Config holds the dependencies of a Transport. All fields are required.
type Config struct {
	Logger hclog.Logger
	Tasks  *task.Group
	// Dial opens an authenticated connection to a member; see peertls.Port.Dial.
	Dial func(proto string, to raft.Server, timeout time.Duration) (net.Conn, error)
}

// Transport is the RPC client and server of a node.
type Transport struct {
	cfg       Config
	handlers  Handlers
	refused   chan raft.ServerID // see Refused
	distances sync.Map           // from raft.ServerID to *distance

	mu       sync.Mutex
	peers    map[raft.Server]*peer
	dials    map[raft.Server]*pendingDial // in progress
	incoming map[*yamux.Session]bool
	closed   bool
}

// New returns a Transport without handlers.
func New(cfg Config) *Transport {
	return &Transport{
		cfg: cfg, refused: make(chan raft.ServerID, 1),
		peers: map[raft.Server]*peer{}, dials: map[raft.Server]*pendingDial{},
		incoming: map[*yamux.Session]bool{},
	}
}

// Keep-alive intervals. A client must notice a dead connection soon, to dial again. A server only
// frees its resources.
const (
	clientKeepAlive = 5 * time.Second
	serverKeepAlive = time.Minute
)

// yamuxClientConfig returns the settings of an outgoing session. peer.keepAlive sends the pings.
func yamuxClientConfig() *yamux.Config {
	c := yamuxServerConfig()
	c.EnableKeepAlive = false
	return c
}

func yamuxServerConfig() *yamux.Config {
	c := yamux.DefaultConfig()
	c.LogOutput = io.Discard
	c.MaxStreamWindowSize = 4 << 20
	c.ConnectionWriteTimeout = 10 * time.Second
	c.KeepAliveInterval = serverKeepAlive
	return c
}

// Close closes all outgoing connections and incoming sessions.
func (c *Transport) Close() {
	c.mu.Lock()
	c.closed = true
	peers, incoming := maps.Clone(c.peers), maps.Clone(c.incoming)
	c.mu.Unlock()
	for _, p := range peers {
		p.close()
	}
	for s := range incoming {
		s.Close()
	}
}

// The size of a yamux header, and the type of a yamux frame that has a body.
const (
	yamuxHeaderSize = 12
	yamuxTypeData   = 0
)

// coalescingConn merges the separate writes of a yamux header and its body, which saves a system
// call and a TLS record. It needs no lock because yamux writes from one goroutine.
type coalescingConn struct {
	net.Conn
	buf []byte
}

// Write implements net.Conn.
func (m *coalescingConn) Write(b []byte) (int, error) {
	if len(m.buf) == 0 {
		bodyFollows := len(b) == yamuxHeaderSize && b[1] == yamuxTypeData && binary.BigEndian.Uint32(b[8:]) != 0
		if !bodyFollows {
			return m.Conn.Write(b)
		}
		m.buf = append(m.buf, b...)
		return len(b), nil
	}
	m.buf = append(m.buf, b...)
	_, err := m.Conn.Write(m.buf)
	m.buf = m.buf[:0]
	if cap(m.buf) > maxMuxPayload {
		m.buf = nil
	}
	return len(b), err
}
