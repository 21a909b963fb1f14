package engine

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// parseCIDR parses a CIDR block or a single address.
func parseCIDR(s string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(s)
	if err != nil && !strings.Contains(s, "/") {
		var a netip.Addr
		if a, err = netip.ParseAddr(s); err == nil && a.Zone() == "" {
			p = netip.PrefixFrom(a, a.BitLen())
		}
	}
	if err != nil || !p.IsValid() {
		return p, fmt.Errorf("error parsing address %q: Unable to convert %q to an IPv4 or IPv6 address, "+
			"or a UNIX Socket", s, s)
	}
	return p, nil
}

// ParseCIDRs validates CIDR blocks and normalizes them for storage. A block with a single address
// becomes that address.
func ParseCIDRs(in []string) ([]string, error) {
	out := make([]string, 0, len(in))
	for _, s := range in {
		p, err := parseCIDR(s)
		switch {
		case err != nil:
			return nil, err
		case p.IsSingleIP():
			out = append(out, p.Addr().String())
		default:
			out = append(out, p.String())
		}
	}
	return out, nil
}

// AddressAllowed reports whether remote (host:port) is in one of cidrs. An empty list allows every
// address.
func AddressAllowed(cidrs []string, remote string) bool {
	if len(cidrs) == 0 {
		return true
	}
	host, _, err := net.SplitHostPort(remote)
	if err != nil {
		return false
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(cidrs, func(c string) bool {
		p, err := parseCIDR(c)
		return err == nil && p.Contains(addr)
	})
}

// CIDRsWithin reports whether each inner block is a subset of an outer block. An empty outer list
// allows every block.
func CIDRsWithin(inner, outer []string) bool {
	if len(outer) == 0 {
		return true
	}
	blocks := make(map[netip.Prefix]bool, len(outer))
	for _, s := range outer {
		if p, err := parseCIDR(s); err == nil {
			blocks[p.Masked()] = true
		}
	}
	isOutside := func(s string) bool {
		p, err := parseCIDR(s)
		for bits := p.Bits(); err == nil && bits >= 0; bits-- {
			if blocks[netip.PrefixFrom(p.Addr(), bits).Masked()] {
				return false
			}
		}
		return true
	}
	return !slices.ContainsFunc(inner, isOutside)
}
