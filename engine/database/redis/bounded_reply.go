package redis

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"strconv"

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
		return newBoundedConn(conn), nil
	}
}

// boundedConn passes a reply on only when all of it has arrived, and enforces maxReply between two writes.
type boundedConn struct {
	net.Conn
	server    *bufio.Reader
	announced int
	reply     *bytes.Buffer // the unread rest of a whole reply
}

func newBoundedConn(conn net.Conn) *boundedConn {
	return &boundedConn{Conn: conn, server: bufio.NewReader(conn), reply: new(bytes.Buffer)}
}

func (c *boundedConn) Write(p []byte) (int, error) {
	c.announced = 0
	remote.BeginAnswer(c.Conn)
	return c.Conn.Write(p)
}

// Read loses an unfinished reply at an error, after which redigo closes the connection.
func (c *boundedConn) Read(p []byte) (int, error) {
	if c.reply.Len() == 0 {
		reply := new(bytes.Buffer)
		if err := c.receive(reply); err != nil {
			return 0, err
		}
		c.reply = reply
	}
	return c.reply.Read(p)
}

func (c *boundedConn) receive(reply *bytes.Buffer) error {
	for missing := 1; missing > 0; missing-- {
		line, err := c.server.ReadBytes('\n')
		if err != nil {
			return err
		}
		reply.Write(line)
		length, hasLength := announcedLength(line)
		if c.announced += 1 + length; c.announced > maxReply {
			return remote.TooLong(maxReply)
		}
		if line[0] == '*' {
			missing += length
		} else if hasLength {
			if _, err := io.CopyN(reply, c.server, int64(length+len("\r\n"))); err != nil {
				return err
			}
		}
	}
	return nil
}

// announcedLength returns the length of the array or string that a line begins. It is not ok for a missing value, or
// for a malformed length, which redigo refuses.
func announcedLength(line []byte) (length int, ok bool) {
	if line[0] != '*' && line[0] != '$' {
		return 0, false
	}
	// Beyond its range, ParseUint returns its largest number.
	n, err := strconv.ParseUint(string(bytes.TrimSuffix(line[1:], []byte("\r\n"))), 10, 24)
	return int(n), err == nil
}
