package peertls

import (
	"net"
	"sync"
)

const (
	// maxHandshakes is how many connections to the cluster port may be about to say who they are,
	// and MaxHandshakesPerHost how many of them from one host. More are closed at once: who does
	// not get in for a stranger's flood is the stranger, and no file is missing for the log.
	maxHandshakes        = 1024
	MaxHandshakesPerHost = 64
)

// handshakeLimit counts the connections that have not shown a certificate yet.
type handshakeLimit struct {
	mu     sync.Mutex
	total  int
	byHost map[string]int // none is 0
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

// release ends what take began.
func (s *handshakeLimit) release(host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.byHost[host]--; s.byHost[host] == 0 {
		delete(s.byHost, host)
	}
}

// remoteHost is the host that a connection comes from.
func remoteHost(c net.Conn) string {
	host, _, err := net.SplitHostPort(c.RemoteAddr().String())
	if err != nil {
		return ""
	}
	return host
}
