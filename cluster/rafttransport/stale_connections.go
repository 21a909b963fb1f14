package rafttransport

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// The library pools idle connections without watching them. After a member's restart, each of them
// fails one request, and a lost request for a vote costs a whole election timeout. The transport
// therefore repeats a request whose connection has worked before. Raft tolerates duplicates.

// maxPooled is the number of idle connections to one member.
const maxPooled = maxHeartbeatsInFlight

// errStale marks an error, other than a timeout, on a connection that has already carried a
// response.
var errStale = errors.New("an established connection has ended")

// repeatIfStale calls send until it meets no stale connection. Each failure removes one from the pool.
func repeatIfStale(send func() error) error {
	for repeats := 0; ; repeats++ {
		// The library's decoder keeps only the text of an error.
		if err := send(); err == nil || repeats == maxPooled || !strings.Contains(err.Error(), errStale.Error()) {
			return err
		}
	}
}

// staleMarker is a stream layer whose outgoing connections report errStale, and time out only after silence.
type staleMarker struct{ raft.StreamLayer }

func (s staleMarker) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return &pooledConn{Conn: &patientConn{Conn: conn}}, nil
}

type pooledConn struct {
	net.Conn
	answered atomic.Bool
}

func (c *pooledConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.answered.Store(true)
	}
	return n, c.markStale(err)
}

func (c *pooledConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	return n, c.markStale(err)
}

func (c *pooledConn) markStale(err error) error {
	if err == nil || !c.answered.Load() || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w: %v", errStale, err)
}
