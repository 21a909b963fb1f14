package peertls

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsentBytes takes half a second at 2 Mbit/s. It does not limit the bytes in flight, and so the speed.
const maxUnsentBytes = 128 << 10

// limitUnsentBytes makes the end of a write a sign of progress. The kernel would otherwise accept megabytes, and on
// a narrow link the wait for the response would time out before they have left.
func limitUnsentBytes(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	if socket, err := tcp.SyscallConn(); err == nil {
		socket.Control(func(fd uintptr) { // without the option, only very narrow links suffer
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
		})
	}
}
