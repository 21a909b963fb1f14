package remote

import (
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// MaxAnswer is the number of bytes that a namespace's server may send before Grove writes to it again. The
// drivers of databases keep an answer of any size in memory, and a team chooses its servers.
const MaxAnswer = 8 << 20

// metered enforces MaxAnswer on a connection, and calls closed at its end. The result keeps the socket, by which
// the driver of MySQL notices that the server has closed an idle connection.
func metered(conn net.Conn, closed func()) net.Conn {
	m := &meteredConn{Conn: conn, closed: sync.OnceFunc(closed)}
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
	closed   func()
}

func (c *meteredConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

func (c *meteredConn) Read(p []byte) (int, error) {
	if c.received.Load() > MaxAnswer {
		return 0, TooLong(MaxAnswer)
	}
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func (c *meteredConn) Write(p []byte) (int, error) {
	c.received.Store(0)
	return c.Conn.Write(p)
}
