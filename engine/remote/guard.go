package remote

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

// GuardError is the refusal of a connection that a namespace may not make.
type GuardError struct {
	// Address is the resolved one. Kind describes it, such as "a loopback address".
	Address, Kind string
}

const guardRemedy = "which a namespace may call only after `grove namespace allow -destination` in the root namespace"

// Error implements error.
func (e *GuardError) Error() string {
	return fmt.Sprintf("%s is %s, %s", e.Address, e.Kind, guardRemedy)
}

// guard opens the connections of one namespace.
type guard struct {
	node    *Outside
	allowed []Destination
	members func() []string
	team    *teamTraffic
}

// fallbackDelay is how long one address of a name may take to connect, if the name has another one.
const fallbackDelay = 2 * time.Second

// dial opens a connection that counts for the team until it is closed.
func (g *guard) dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	if err := g.team.admitConnection(ctx); err != nil {
		return nil, err
	}
	conn, err := g.connect(ctx, d, network, address)
	if err != nil {
		g.team.endConnection()
		return nil, err
	}
	return metered(conn, g.team), nil
}

// connect resolves the host once, and passes only judged IP addresses on. So a name cannot change its address
// between the verdict and the connection.
func (g *guard) connect(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	if network != "tcp" && network != "tcp4" && network != "tcp6" {
		return nil, fmt.Errorf("a namespace can connect only over TCP, not over %.20q", network)
	}
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	targets, err := g.permitted(ctx, address)
	for i, to := range targets {
		attempt := *d
		if i < len(targets)-1 {
			attempt.Timeout = fallbackDelay
		}
		conn, failure := g.node.DialFunc(ctx, &attempt, network, to.String())
		if failure == nil {
			return conn, nil
		}
		err = cmp.Or(err, failure)
	}
	return nil, err
}

// permitted returns the addresses of a host that the namespace may call. It fails if there is none.
func (g *guard) permitted(ctx context.Context, address string) (targets []netip.AddrPort, err error) {
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("the port %.20q is not a number from 1 to 65535", portText)
	}
	addresses, err := g.node.resolve(ctx, cmp.Or(host, "0.0.0.0")) // as in package net
	for _, a := range addresses {
		to := netip.AddrPortFrom(a, uint16(port))
		if refusal := g.judge(ctx, to); refusal != nil {
			err = cmp.Or(err, refusal)
		} else {
			targets = append(targets, to)
		}
	}
	if len(targets) == 0 {
		return nil, err
	}
	return targets, nil
}

// judge returns nil if the namespace may call an address. It refuses if it cannot tell.
func (g *guard) judge(ctx context.Context, to netip.AddrPort) error {
	a := reached(to.Addr())
	if slices.ContainsFunc(g.allowed, func(d Destination) bool { return d.contains(a, to.Port()) }) {
		return nil
	}
	if kind := guardedKind(a); kind != "" {
		return &GuardError{to.String(), kind}
	}
	switch isMember, err := g.node.isOfCluster(ctx, a, g.members()); {
	case err != nil:
		return &GuardError{to.String(), "possibly the address of a node (the nodes' addresses cannot be resolved)"}
	case isMember:
		return &GuardError{to.String(), "the address of a node of this cluster"}
	}
	return nil
}

// resolve returns at least one address of a host, or an error.
func (o *Outside) resolve(ctx context.Context, host string) (addresses []netip.Addr, err error) {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a}, nil
	}
	texts, err := o.LookupHost(ctx, host)
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			addresses = append(addresses, a)
		}
	}
	if len(addresses) == 0 {
		return nil, cmp.Or[error](err, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true})
	}
	return addresses, nil
}
