package limit

import "net/netip"

// AddressID returns the Group.ID of a client. remote is the peer in host:port form, and reported is
// the client for which the peer asks, or zero. An address that the peer could have forged counts
// only together with the peer, so it cannot use up the window of another client.
func AddressID(remote string, reported netip.Addr, trusted bool) (id [16]byte) {
	if reported.IsValid() && trusted {
		putNetwork(id[:8], reported)
		return id
	}
	putNetwork(id[:8], NetworkOf(remote))
	putNetwork(id[8:], reported)
	return id
}

// putNetwork writes the ClientNetwork of an address into 8 bytes, of which the first networkBytes
// are its /24 or /48. IPv4 takes a part of the multicast range, from which no client sends.
func putNetwork(to []byte, addr netip.Addr) {
	switch addr = addr.Unmap(); {
	case addr.Is4():
		b := addr.As4()
		copy(to, []byte{0xff, 0, 0, b[0], b[1], b[2], 0, b[3]})
	case addr.Is6():
		b := addr.As16()
		copy(to, b[:8])
	}
}
