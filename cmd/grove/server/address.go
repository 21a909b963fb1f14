package server

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/hashicorp/go-sockaddr/template"
)

// resolveTemplates expands go-sockaddr templates such as {{ GetPrivateIP }} in place.
func resolveTemplates(addrs ...*string) error {
	for _, a := range addrs {
		if !strings.Contains(*a, "{{") {
			continue
		}
		text, err := template.Parse(*a)
		if err != nil {
			return fmt.Errorf("address %q: %w", *a, err)
		}
		found := strings.Fields(bracketIPv6(*a, text))
		// ":port" would bind all interfaces
		if len(found) != 1 || strings.HasPrefix(found[0], ":") {
			return fmt.Errorf("address %q is %q on this machine: want one address", *a, text)
		}
		*a = found[0]
	}
	return nil
}

// bracketIPv6 returns text, the expansion of pattern, with brackets around an IPv6 address that the
// template has produced. Without them, a port could not be told from the address.
func bracketIPv6(pattern, text string) string {
	before, _, _ := strings.Cut(pattern, "{{")
	after := pattern[strings.LastIndex(pattern, "}}")+len("}}"):]
	host := strings.TrimSuffix(strings.TrimPrefix(text, before), after)
	if ip, err := netip.ParseAddr(host); err != nil || !ip.Is6() || strings.HasSuffix(before, "[") {
		return text
	}
	return before + "[" + host + "]" + after
}

// nextPort returns addr with the next port, Vault's default for the cluster address. Port 0 is
// unchanged.
func nextPort(addr string) (string, error) {
	host, p, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("address %q: want host:port", addr)
	}
	n, err := net.LookupPort("tcp", p)
	if err != nil || n >= 65535 {
		return "", fmt.Errorf("address %q: the next port, which is the default cluster port, does not exist", addr)
	}
	if n > 0 {
		n++
	}
	return net.JoinHostPort(host, strconv.Itoa(n)), nil
}

// reachableAddress replaces a wildcard host in addr with one that peers can dial: prefer, or an
// address of this machine if prefer is empty.
func reachableAddress(addr, prefer string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip := net.ParseIP(host); host != "" && (ip == nil || !ip.IsUnspecified()) {
		return addr
	}
	if prefer == "" {
		prefer = ownAddress()
	}
	return net.JoinHostPort(prefer, port)
}

// ownAddress returns an IPv4 address of this machine. It prefers private to public to loopback.
func ownAddress() string {
	found := "127.0.0.1"
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return found
	}
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		switch {
		case !ok || n.IP.To4() == nil || !n.IP.IsGlobalUnicast():
		case n.IP.IsPrivate():
			return n.IP.String()
		default:
			found = n.IP.String()
		}
	}
	return found
}
