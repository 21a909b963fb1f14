package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// MaxAnswer is the number of bytes that a namespace's server may send before Grove writes to it again. The
// drivers of databases keep an answer of any size in memory, and a team chooses its servers.
const MaxAnswer = 8 << 20

// maxRead is the most bytes of one read, and so the most by which an answer passes MaxAnswer.
const maxRead = 32 << 10

// metered enforces MaxAnswer and the rate of the team on an admitted connection.
func metered(conn net.Conn, team *teamTraffic) net.Conn {
	open, cancel := context.WithCancel(context.Background())
	return &meteredConn{Conn: conn, team: team, open: open, closed: sync.OnceFunc(func() {
		cancel()
		team.endConnection()
	})}
}

type meteredConn struct {
	net.Conn
	received atomic.Int64
	team     *teamTraffic
	open     context.Context // ends with Close
	closed   func()
	answer   *AnswerMemory // nil without DialOptions.CountAnswers
	largest  int64         // the size of the largest answer, for which answer has grown
}

func (c *meteredConn) countAnswers() { c.answer = c.team.answers.open(c.open) }

func (c *meteredConn) beginAnswer() { c.received.Store(0) }

// BeginAnswer must precede each request on a connection with DialOptions.CountAnswers, or on the TLS above one. A write
// to the socket is no sign of a request, because a server can make TLS write.
func BeginAnswer(conn io.Writer) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if ofTeam, ok := conn.(interface{ beginAnswer() }); ok {
		ofTeam.beginAnswer()
	}
}

func (c *meteredConn) Close() error {
	err := c.Conn.Close()
	c.closed()
	if c.answer != nil {
		c.answer.release()
	}
	return err
}

func (c *meteredConn) Read(p []byte) (int, error) {
	if c.received.Load() > MaxAnswer {
		return 0, TooLong(MaxAnswer)
	}
	n, err := c.Conn.Read(p[:min(len(p), maxRead)])
	if n == 0 {
		return 0, err
	}
	size := c.received.Add(int64(n))
	if !c.awaitRate(n) {
		return 0, net.ErrClosed
	}
	if c.answer != nil && size > c.largest {
		if !c.answer.tryGrow(int(size - c.largest)) {
			return 0, cmp.Or(c.open.Err(), errTeamAnswers)
		}
		c.largest = size
	}
	return n, err
}

func (c *meteredConn) Write(p []byte) (int, error) {
	if c.answer == nil {
		c.beginAnswer()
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
