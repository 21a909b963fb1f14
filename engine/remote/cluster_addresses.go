package remote

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	// memberHostLife is how long the addresses of a member's name are used before it is resolved again.
	memberHostLife = 5 * time.Second
	// memberLookupTimeout keeps the name of a dead member from using up the time of a connection.
	memberLookupTimeout = time.Second
)

// resolvedHost is the last answer for the name of a member.
type resolvedHost struct {
	addresses []netip.Addr
	at        time.Time
}

// isOfCluster reports whether an interface of this node has an address, or a member has announced it. The port
// does not matter, because other services of those machines may trust their neighbors.
func (o *Outside) isOfCluster(ctx context.Context, a netip.Addr, members []string) (bool, error) {
	var all []netip.Addr
	if o.InterfacesFunc != nil {
		own, err := o.InterfacesFunc()
		if err != nil {
			return false, err
		}
		all = own
	}
	for _, member := range members {
		addresses, err := o.resolveMember(ctx, hostOf(member))
		if err != nil {
			return false, err
		}
		all = append(all, addresses...)
	}
	return slices.ContainsFunc(all, func(own netip.Addr) bool { return reached(own) == a }), nil
}

// hostOf returns the host of a URL, or of an address with a port.
func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && strings.Contains(address, "://") {
		return u.Hostname()
	}
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// resolveMember keeps the last addresses of a name while it does not resolve. It fails only if the resolver
// has never answered for the name.
func (o *Outside) resolveMember(ctx context.Context, host string) ([]netip.Addr, error) {
	if host == "" {
		return nil, nil
	}
	entry, known := o.memberHosts.Load(host)
	last, _ := entry.(resolvedHost)
	if known && time.Since(last.at) < memberHostLife {
		return last.addresses, nil
	}
	// Other namespaces use the result, so the departure of one caller must not pass for a failure.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), memberLookupTimeout)
	defer cancel()
	addresses, err := o.resolve(ctx, host)
	if err != nil {
		if e, ok := errors.AsType[*net.DNSError](err); !known && !(ok && e.IsNotFound) {
			return nil, err
		}
		addresses = last.addresses
	}
	o.memberHosts.Store(host, resolvedHost{addresses, time.Now()})
	return addresses, nil
}

func interfaceAddresses() (own []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p.Addr())
		}
	}
	return own, err
}
