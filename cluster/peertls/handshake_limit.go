package peertls

import (
	"net"
	"sync"
)

// Limits of concurrent TLS handshakes, in total and from one host. Excess connections are closed
// immediately. A flood from one host therefore neither locks out other hosts nor exhausts the file
// descriptors that the log needs.
const (
	maxHandshakes        = 1024
	MaxHandshakesPerHost = 64
)

// handshakeLimit counts the connections that have not completed their handshake.
type handshakeLimit struct {
	mu     sync.Mutex
	total  int
	byHost map[string]int // has no zero entries
}

// tryAcquire counts a connection from host, and reports false if there are too many.
func (s *handshakeLimit) tryAcquire(host string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= maxHandshakes || s.byHost[host] >= MaxHandshakesPerHost {
		return false
	}
	if s.byHost == nil {
		s.byHost = map[string]int{}
	}
	s.total++
	s.byHost[host]++
	return true
}

// release undoes a successful tryAcquire.
func (s *handshakeLimit) release(host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.byHost[host]--; s.byHost[host] == 0 {
		delete(s.byHost, host)
	}
}

// remoteHost returns the host of the connection's remote address.
func remoteHost(c net.Conn) string {
	host, _, err := net.SplitHostPort(c.RemoteAddr().String())
	if err != nil {
		return ""
	}
	return host
}
