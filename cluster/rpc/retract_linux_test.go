package rpc

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/test/poll"
)

// silentPeer accepts connections on loopback, and reads nothing.
type silentPeer struct {
	mu    sync.Mutex
	conns map[string]*net.TCPConn // by protocol
}

func (s *silentPeer) dial(t *testing.T, proto string) (net.Conn, error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return nil, err
	}
	server, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { server.Close() })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns[proto] == nil {
		s.conns[proto] = server
	}
	return client, nil
}

// cut makes the kernel drop all packets to the first mux connection, or stop doing so.
func (s *silentPeer) cut(t *testing.T, drop bool) *net.TCPConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	conn, keep := s.conns[peertls.ProtoMux], uint32(1<<20)
	if drop {
		keep = 0
	}
	socket, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	socket.Control(func(fd uintptr) {
		filter := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: keep}
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &filter})
	})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestARetractedCallDoesNotArriveWhenTheLinkReturns(t *testing.T) {
	t.Parallel()
	tr, silent := newTestTransport(t), &silentPeer{conns: map[string]*net.TCPConn{}}
	tr.cfg.Dial = func(proto string, _ raft.Server, _ time.Duration) (net.Conn, error) { return silent.dial(t, proto) }
	p, err := tr.peer(t.Context(), self)
	if err != nil {
		t.Fatal(err)
	}
	if p.resetIfStalled() {
		t.Fatal("a link that loses nothing was reset")
	}

	silent.cut(t, true)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := tr.Call(ctx, self, CallPropose, []byte("a write")); err == nil {
		t.Fatal("got an answer through a cut link")
	}
	poll.Until(t, "the end of the connections", func() bool {
		tr.Retract(self)
		return !p.alive()
	})

	// The reset was lost too. The next packet of the peer draws another one.
	conn := silent.cut(t, false)
	conn.Write([]byte{0})
	if n, err := conn.Read(make([]byte, 1024)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the peer has read %d bytes and %v, want only a reset", n, err)
	}
}
