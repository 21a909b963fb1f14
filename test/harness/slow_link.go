package harness

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// slowConn delivers each write after a delay, without holding up later writes.
type slowConn struct {
	net.Conn
	delay func() time.Duration

	mu       sync.Mutex
	previous chan struct{} // closed when the last write is delivered
}

// Write implements net.Conn.
func (c *slowConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	data, previous, delivered := bytes.Clone(b), c.previous, make(chan struct{})
	c.previous = delivered
	time.AfterFunc(c.delay(), func() {
		defer close(delivered)
		if previous != nil {
			<-previous
		}
		if _, err := c.Conn.Write(data); err != nil {
			c.Close()
		}
	})
	return len(b), nil
}
