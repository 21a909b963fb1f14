package peertls

import (
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// StreamLayer returns the Raft connections of the port.
func (p *Port) StreamLayer() raft.StreamLayer { return streamLayer{p} }

// streamLayer implements raft.StreamLayer on a Port.
type streamLayer struct{ *Port }

// Accept implements net.Listener.
func (s streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.raft:
		return acceptedConn{c, s.raftClosed}, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// RaftConnectionClosed signals that a connection on which another node sent Raft requests has ended.
// Signals that nobody has received yet are merged.
func (p *Port) RaftConnectionClosed() <-chan struct{} { return p.raftClosed }

// acceptedConn reports its end. Raft closes a connection when it cannot read from it.
type acceptedConn struct {
	net.Conn
	closed chan<- struct{}
}

// Close implements net.Conn.
func (c acceptedConn) Close() error {
	select {
	case c.closed <- struct{}{}:
	default:
	}
	return c.Conn.Close()
}

// Close implements net.Listener. It leaves the shared port open.
func (s streamLayer) Close() error { return nil }

// Addr implements net.Listener.
func (s streamLayer) Addr() net.Addr { return advertisedAddr(s.cfg.Advertised) }

// Dial implements raft.StreamLayer. If a node is not at its configured address, Dial tries the
// address that the node has reported. Only a leader can update the configuration, and electing one
// may need the vote of the node that moved.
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
	if conn, err = s.DialTLS(to, timeout, cfg); err != nil {
		return nil, err
	}
	return redirectedConn{conn, func() bool { return s.cfg.ExpectedNode(string(addr)) == id }}, nil
}

// redirectedConn leads to a node that has moved away from the address that Raft dialed. Raft pools
// connections by that address. If another node takes the address over, its requests must not reach
// the moved node, because the responses would count for the wrong voter.
type redirectedConn struct {
	net.Conn
	valid func() bool // the configuration still has the moved node at the dialed address
}

// Write implements net.Conn. After an error Raft closes the connection and dials again.
func (c redirectedConn) Write(b []byte) (int, error) {
	if !c.valid() {
		return 0, ErrOtherNode
	}
	return c.Conn.Write(b)
}

// handToRaft queues a connection for Raft. A joining node receives connections before its Raft
// runs, because the leader starts replicating before the join call returns.
func (p *Port) handToRaft(conn net.Conn) {
	t := time.NewTimer(DialTimeout)
	defer t.Stop()
	select {
	case p.raft <- conn:
	case <-t.C:
		conn.Close()
	case <-p.closed:
		conn.Close()
	}
}

// SetAddress records the address that another node reports for itself.
func (p *Port) SetAddress(id, addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addresses[id] = addr
}

// addressOf returns the last address that a node reported, or "".
func (p *Port) addressOf(id string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addresses[id]
}

// advertisedAddr is an unresolved net.Addr.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
