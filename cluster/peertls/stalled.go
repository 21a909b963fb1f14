package peertls

import (
	"crypto/tls"
	"net"
)

// ResetIfStalled ends a connection whose packets get lost, and discards the bytes that the peer has not acknowledged.
// After an orderly close, the kernel would deliver them when the link returns. A slow or paused peer acknowledges
// its bytes, and keeps the connection.
func ResetIfStalled(conn net.Conn) (reset bool) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if tracked, ok := conn.(*link); ok {
		conn = tracked.Conn
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return false
	}
	socket, err := tcp.SyscallConn()
	if err != nil || socket.Control(func(fd uintptr) { reset = isRetransmitting(int(fd)) }) != nil || !reset {
		return false
	}
	tcp.SetLinger(0)
	tcp.Close()
	return true
}
