package peertls

import (
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// StreamLayer returns the Raft connections of the port.
func (p *Port) StreamLayer() raft.StreamLayer { return streamLayer{p} }

// HoldRaftConnections keeps accepted connections from Raft until release is called. Raft reads no request
// from a connection that is closed meanwhile.
func (p *Port) HoldRaftConnections() (release func()) {
	p.raftHold.Lock()
	return p.raftHold.Unlock
}

// streamLayer implements raft.StreamLayer on a Port.
type streamLayer struct{ *Port }

// Accept implements net.Listener.
func (s streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-s.raft:
		s.raftHold.RLock()
		defer s.raftHold.RUnlock()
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

// RaftTarget returns the address that the StreamLayer dials for a member. Raft pools connections by
// address. Without the ID in it, the responses of a moved node could count for the voter that has
// taken over its address.
func RaftTarget(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(url.QueryEscape(string(id))) + "@" + addr
}

// Dial implements raft.StreamLayer. target is a result of RaftTarget.
func (s streamLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 || timeout > DialTimeout {
		timeout = DialTimeout
	}
	escaped, addr, _ := strings.Cut(string(target), "@")
	id, err := url.QueryUnescape(escaped)
	if err != nil {
		return nil, err
	}
	return s.Port.Dial(ProtoRaft, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(addr)}, timeout)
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

// advertisedAddr is an unresolved net.Addr.
type advertisedAddr string

// Network implements net.Addr.
func (advertisedAddr) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertisedAddr) String() string { return string(a) }
