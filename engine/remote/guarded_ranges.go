package remote

import (
	"net/netip"
	"slices"
)

// guardedRanges are the addresses at which a node is trusted for being that node, or which lead to such
// addresses in a way that Grove cannot follow.
var guardedRanges = []struct {
	kind   string
	ranges []netip.Prefix
}{
	// A connection to the unspecified address reaches the node itself.
	{"a loopback address", prefixes("127.0.0.0/8", "0.0.0.0/8", "::1/128", "::/128")},
	{"a link-local address", prefixes("169.254.0.0/16", "fe80::/10")},
	{"a multicast or broadcast address", prefixes("224.0.0.0/4", "255.255.255.255/32", "ff00::/8")},
	{"the address of a cloud's metadata service", prefixes(
		"100.100.100.200/32",                       // Alibaba
		"fd00:ec2::/32",                            // AWS
		"168.63.129.16/32",                         // Azure
		"fd20:ce::254/128",                         // Google
		"fd00:a9fe:a9fe::1/128",                    // Linode
		"192.0.0.192/32", "fd00:c1::a9fe:a9fe/128", // Oracle
		"fd00:42::42/128", // Scaleway
	)},
	// These are IPv4-compatible, IPv4-translated, local NAT64, Teredo and 6to4 addresses.
	{"an address that is translated to IPv4", prefixes(
		"::/96", "::ffff:0:0:0/96", "64:ff9b:1::/48", "2001::/32", "2002::/16")},
}

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

// guardedKind describes an address of guardedRanges, and returns "" for any other.
func guardedKind(a netip.Addr) string {
	for _, g := range guardedRanges {
		if slices.ContainsFunc(g.ranges, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return g.kind
		}
	}
	return ""
}

// nat64 has the addresses at which a network without IPv4 reaches every IPv4 server.
var nat64 = netip.MustParsePrefix("64:ff9b::/96")

// reached returns the address at which a connection to a arrives. It has no zone, which no range would contain.
func reached(a netip.Addr) netip.Addr {
	if a = a.WithZone("").Unmap(); nat64.Contains(a) {
		return netip.AddrFrom4([4]byte(a.AsSlice()[12:]))
	}
	return a
}
