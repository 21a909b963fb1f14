package peertls

import "golang.org/x/sys/unix"

// isRetransmitting reports whether the oldest bytes of a socket were sent again, and are still not acknowledged.
func isRetransmitting(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.Retransmits > 0
}
