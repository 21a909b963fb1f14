package audit

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

var socketTypes = []string{"tcp", "tcp4", "tcp6", "udp", "udp4", "udp6", "unix", "unixgram"}

// socket reads the options of a socket device.
func (p *optionParser) socket(timeout time.Duration) sink {
	address, network := p.text("address", ""), p.text("socket_type", "tcp")
	if address == "" {
		p.fail(`"address" is required`)
	}
	if !slices.Contains(socketTypes, network) {
		p.fail("socket_type %q: tcp, udp and unix are allowed", network)
	}
	return &socket{network: network, address: address, timeout: timeout}
}

// socket is a sink that writes to a network connection. After a write times out or finds the
// connection closed, the next write dials again.
type socket struct {
	network, address string
	timeout          time.Duration
	conn             net.Conn
}

func (s *socket) open() error {
	conn, err := net.DialTimeout(s.network, s.address, s.timeout)
	if err != nil {
		return fmt.Errorf("unable to reach %s %s: %w", s.network, s.address, err)
	}
	s.conn = conn
	return nil
}

func (s *socket) write(b []byte) (int, error) {
	if err := s.conn.SetWriteDeadline(time.Now().Add(s.timeout)); err != nil {
		return 0, err
	}
	return s.conn.Write(b)
}

func (s *socket) close() { s.conn.Close() }

func (s *socket) oneLinePerWrite() bool {
	return strings.HasPrefix(s.network, "udp") || s.network == "unixgram"
}
