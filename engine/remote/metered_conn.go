package remote

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

// MaxAnswer is the number of bytes that a namespace's server may send before Grove writes to it again. The
// drivers of databases keep an answer of any size in memory, and a team chooses its servers.
const MaxAnswer = 8 << 20

// metered enforces MaxAnswer and the rate of the team on an admitted connection. The result keeps the socket, by
// which the driver of MySQL notices that the server has closed an idle connection.
func metered(conn net.Conn, team *teamTraffic) net.Conn {
	open, cancel := context.WithCancel(context.Background())
	m := &meteredConn{Conn: conn, team: team, open: open, closed: sync.OnceFunc(func() {
		cancel()
		team.endConnection()
	})}
	if socket, ok := conn.(syscall.Conn); ok {
		return struct {
			*meteredConn
			syscall.Conn
		}{m, socket}
	}
	return m
}

type meteredConn struct {
	net.Conn
	received atomic.Int64
	team     *teamTraffic
	open     context.Context // ends with Close
	closed   func()

	inHandshake atomic.Bool
	step        atomic.Pointer[func()] // ends the turn in team.handshakes
}

// endStep precedes each call of the client, which has then stopped computing.
func (c *meteredConn) endStep() {
	if release := c.step.Swap(nil); release != nil {
		(*release)()
	}
}

func (c *meteredConn) Close() error {
	c.endStep()
	defer c.closed()
	return c.Conn.Close()
}

func (c *meteredConn) Read(p []byte) (int, error) {
	c.endStep()
	if c.received.Load() > MaxAnswer {
		return 0, TooLong(MaxAnswer)
	}
	n, err := c.Conn.Read(p[:min(len(p), maxTransfer)])
	if c.received.Add(int64(n)); n > 0 && !c.awaitRate(n) {
		return 0, net.ErrClosed
	}
	if n > 0 && c.inHandshake.Load() {
		release := c.team.handshakes.acquire(c.open)
		if release == nil {
			return 0, net.ErrClosed
		}
		c.step.Store(&release)
	}
	return n, err
}

func (c *meteredConn) Write(p []byte) (sent int, err error) {
	c.endStep()
	c.inHandshake.Store(isClientHello(p))
	c.received.Store(0)
	for part := range slices.Chunk(p, maxTransfer) {
		if !c.awaitRate(len(part)) {
			return sent, net.ErrClosed
		}
		n, err := c.Conn.Write(part)
		if sent += n; err != nil {
			return sent, err
		}
	}
	return sent, nil
}

// awaitRate counts n bytes for the team. It returns false if the connection is closed meanwhile.
func (c *meteredConn) awaitRate(n int) bool {
	return c.team.bytes.WaitN(c.open, max(n, minTransfer)) == nil
}
