package rafttransport

import (
	"net"
	"sync/atomic"
	"time"
)

// The library gives a whole request one deadline. A snapshot or a large append would never get
// through a narrow link, because each attempt starts anew. patientConn therefore turns the
// library's deadlines into limits of the time without progress.

// writePieceBytes is the size of the pieces of a write, each of which gets a new deadline.
const writePieceBytes = 64 << 10

// patientConn converts a deadline into a timeout, which starts anew for each read and for each
// piece of a write. The library sets a deadline before every request.
type patientConn struct {
	net.Conn
	readPatience, writePatience atomic.Int64 // durations
}

func (c *patientConn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *patientConn) SetReadDeadline(t time.Time) error {
	c.readPatience.Store(int64(time.Until(t)))
	return nil
}

func (c *patientConn) SetWriteDeadline(t time.Time) error {
	c.writePatience.Store(int64(time.Until(t)))
	return nil
}

func (c *patientConn) Read(b []byte) (int, error) {
	c.Conn.SetReadDeadline(time.Now().Add(time.Duration(c.readPatience.Load())))
	return c.Conn.Read(b)
}

func (c *patientConn) Write(b []byte) (written int, err error) {
	// A proxy may still hold a part of a request that was slow to send, so the response gets as much time again.
	defer func(start time.Time) { c.readPatience.Add(int64(time.Since(start))) }(time.Now())
	for n := 0; written < len(b) && err == nil; written += n {
		c.Conn.SetWriteDeadline(time.Now().Add(time.Duration(c.writePatience.Load())))
		n, err = c.Conn.Write(b[written:min(len(b), written+writePieceBytes)])
	}
	return written, err
}
