package remote

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
)

// MaxAnswer is the number of bytes that a namespace's server may send before Grove writes to it again. The
// drivers of databases keep an answer of any size in memory, and a team chooses its servers.
const MaxAnswer = 8 << 20

// maxRead is the most bytes of one read, and so the most by which an answer passes MaxAnswer.
const maxRead = 32 << 10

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
	answer   *AnswerMemory // nil without DialOptions.CountAnswers
}

func (c *meteredConn) countAnswers() { c.answer = c.team.answers.open(c.open) }

func (c *meteredConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

func (c *meteredConn) Read(p []byte) (int, error) {
	if c.received.Load() > MaxAnswer {
		return 0, TooLong(MaxAnswer)
	}
	n, err := c.Conn.Read(p[:min(len(p), maxRead)])
	if c.received.Add(int64(n)); n > 0 && !c.awaitRate(n) {
		return 0, net.ErrClosed
	}
	if n > 0 && c.answer != nil && !c.answer.tryGrow(n) {
		return 0, cmp.Or(c.open.Err(), errTeamAnswers)
	}
	return n, err
}

func (c *meteredConn) Write(p []byte) (int, error) {
	c.received.Store(0)
	if c.answer != nil {
		c.answer.release()
	}
	if !c.awaitRate(len(p)) {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// awaitRate counts n bytes for the team. It returns false if the connection is closed meanwhile.
func (c *meteredConn) awaitRate(n int) bool {
	return c.team.bytes.WaitN(c.open, min(max(n, minTransfer), teamBytesPerSecond)) == nil
}
