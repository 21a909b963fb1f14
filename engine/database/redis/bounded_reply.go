package redis

import (
	"context"
	"net"

	"github.com/tokengrove/grove/engine/remote"
)

// maxReply bounds the lines, array elements and bytes of strings that one reply may announce.
const maxReply = 1 << 18

// withBoundedReplies protects the node from a server that a team runs. redigo allocates whatever length a reply
// announces, before any of it has arrived.
func withBoundedReplies(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &boundedConn{Conn: conn}, nil
	}
}

// boundedConn follows the framing of replies, and enforces maxReply between two writes.
type boundedConn struct {
	net.Conn
	announced int
	kind      byte // the first byte of the current line, 0 before it
	length    int  // that the current line has announced so far
	negative  bool // the line announces a missing value
	payload   int  // bytes that remain of a string, with its line end
}

func (c *boundedConn) Write(p []byte) (int, error) {
	c.announced = 0
	return c.Conn.Write(p)
}

func (c *boundedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for _, b := range p[:n] {
		if c.follow(b); c.announced+c.length > maxReply {
			return 0, remote.TooLong(maxReply)
		}
	}
	return n, err
}

func (c *boundedConn) follow(b byte) {
	switch {
	case c.payload > 0:
		c.payload--
	case c.kind == 0:
		c.kind = b
	case b == '\n':
		if c.kind == '$' && !c.negative {
			c.payload = c.length + len("\r\n")
		}
		c.announced += 1 + c.length
		c.kind, c.length, c.negative = 0, 0, false
	case c.kind != '$' && c.kind != '*':
	case b == '-':
		c.negative = true
	case '0' <= b && b <= '9':
		c.length = 10*c.length + int(b-'0')
	}
}
