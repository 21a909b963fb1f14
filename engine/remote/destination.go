package remote

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Destination is a range of addresses that the root namespace has allowed.
type Destination struct {
	Range netip.Prefix
	Port  uint16 // 0 for all ports
}

// ParseDestination accepts an IP address or a CIDR block, with or without a port.
func ParseDestination(text string) (d Destination, err error) {
	malformed := fmt.Errorf("%.100q is not an IP address or a CIDR block with an optional port, "+
		"such as 127.0.0.1:5432, 169.254.10.0/24 or [::1]:389", text)
	block := text
	if host, port, err := net.SplitHostPort(text); err == nil {
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil || number == 0 {
			return d, malformed
		}
		block, d.Port = host, uint16(number)
	}
	if a, err := netip.ParseAddr(block); err == nil && a.Zone() == "" {
		d.Range = netip.PrefixFrom(a, a.BitLen())
	} else if d.Range, err = netip.ParsePrefix(block); err != nil {
		return d, malformed
	}
	switch {
	case d.Range.Addr().Is4In6():
		return d, fmt.Errorf("%q is an IPv4 address in the form of IPv6: write it as IPv4", text)
	case d.Range != d.Range.Masked(): // it may be meant as one host
		return d, fmt.Errorf("%q has bits beyond its prefix: write %s for the block, or %s for one address",
			text, d.Range.Masked(), d.Range.Addr())
	}
	return d, nil
}

// String returns the one spelling of d that ParseDestination accepts and an allowance stores.
func (d Destination) String() string {
	block := d.Range.String()
	if d.Range.IsSingleIP() {
		block, _, _ = strings.Cut(block, "/")
	}
	if d.Port == 0 {
		return block
	}
	return net.JoinHostPort(block, strconv.Itoa(int(d.Port)))
}

func (d Destination) contains(a netip.Addr, port uint16) bool {
	return d.Range.Contains(a) && (d.Port == 0 || d.Port == port)
}
