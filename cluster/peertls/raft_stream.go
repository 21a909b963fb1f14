package peertls

import (
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// StreamLayer returns the Raft connections of the port.
func (l *Port) StreamLayer() raft.StreamLayer { return streamLayer{l} }

// streamLayer gives Raft its share of the port.
type streamLayer struct{ *Port }

// Accept implements net.Listener.
func (s streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.raft:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port is the node's and stays open.
func (s streamLayer) Close() error { return nil }

// Addr implements net.Listener.
func (s streamLayer) Addr() net.Addr { return advertisedAddr(s.cfg.Advertised) }

// Dial implements raft.StreamLayer. A node that is not at its address in the configuration may have
// moved. Only a leader can change the configuration, and the vote of that node may be needed to
// elect one, so that its own word counts until then.
func (s streamLayer) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 || timeout > DialTimeout {
		timeout = DialTimeout
	}
	conn, err := s.Port.Dial(ProtoRaft, string(addr), timeout)
	if err == nil {
		return conn, nil
	}
	id := s.cfg.ExpectedNode(string(addr))
	to := s.addressOf(id)
	if to == "" || to == string(addr) {
		return nil, err
	}
	cfg, err := s.cfg.TLS.ClientConfig(ProtoRaft, id)
	if err != nil {
		return nil, err
	}
	return s.DialTLS(to, timeout, cfg)
}

// handToRaft hands a connection to Raft. A node that is about to be a member gets some before its
// Raft runs: the leader replicates to it before it has heard that it was taken in.
func (l *Port) handToRaft(conn net.Conn) {
	t := time.NewTimer(DialTimeout)
	defer t.Stop()
	select {
	case l.raft <- conn:
	case <-t.C:
		conn.Close()
	case <-l.closed:
		conn.Close()
	}
}

// SetAddress takes the address that another node says it has.
func (l *Port) SetAddress(id, addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addresses[id] = addr
}

// addressOf is the last address that a node has said it has, "" if it has said none.
func (l *Port) addressOf(id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addresses[id]
}

// advertisedAddr is an address that is only a name.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
