package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/request"
)

// The values of proxy_protocol_behavior.
const (
	useAlways        = "use_always"        // the header of any peer names the client
	allowAuthorized  = "allow_authorized"  // the header of an unauthorized peer is ignored
	denyUnauthorized = "deny_unauthorized" // the connection of an unauthorized peer is closed
)

// acceptMixedFamilies allows an IPv4 address in a TCP6 line, which nginx sends if only one of the two addresses
// is IPv6. The library has this option only for the whole process, and it must not change while a listener runs.
var acceptMixedFamilies = sync.OnceFunc(func() { proxyproto.V1AcceptIPv4InTCP6 = true })

// proxyProtocol holds a listener's proxy_protocol_* options. The zero value turns the protocol off.
type proxyProtocol struct {
	Behavior   string
	Authorized []string // IP addresses and CIDR blocks
}

func (p proxyProtocol) validate() error {
	switch p.Behavior {
	case "":
		return nil
	case useAlways:
	case allowAuthorized, denyUnauthorized:
		if len(p.Authorized) == 0 {
			return fmt.Errorf("proxy_protocol_behavior = %q needs proxy_protocol_authorized_addrs", p.Behavior)
		}
	default:
		return fmt.Errorf("proxy_protocol_behavior = %q: want %s, %s or %s",
			p.Behavior, useAlways, allowAuthorized, denyUnauthorized)
	}
	if _, err := engine.ParseCIDRs(p.Authorized); err != nil {
		return fmt.Errorf("proxy_protocol_authorized_addrs: %w", err)
	}
	return nil
}

// balancers returns the addresses that open connections for many clients.
func (p proxyProtocol) balancers() []string {
	if p.Behavior == "" {
		return nil
	}
	return p.Authorized
}

// wrap returns a listener whose connections report the client in their PROXY header as the remote
// address. As in Vault, the header is optional. The goroutine of the connection reads it, so a
// silent peer delays no other.
func (p proxyProtocol) wrap(l net.Listener, timeout time.Duration) net.Listener {
	if p.Behavior == "" {
		return l
	}
	acceptMixedFamilies()
	return &proxyproto.Listener{
		Listener: l, ReadHeaderTimeout: timeout, ConnPolicy: p.policy, ValidateHeader: requireTCPClient,
	}
}

func (p proxyProtocol) policy(c proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
	switch {
	case p.Behavior == useAlways || engine.AddressAllowed(p.Authorized, c.Upstream.String()):
		return proxyproto.USE, nil
	case p.Behavior == allowAuthorized:
		return proxyproto.IGNORE, nil
	}
	return proxyproto.REJECT, proxyproto.ErrInvalidUpstream // any other error would end Accept
}

// requireTCPClient refuses a header whose client has no IP address, which bindings and limits need.
// A header with the command LOCAL, as in a health check, names no client.
func requireTCPClient(h *proxyproto.Header) error {
	if _, _, isTCP := h.TCPAddrs(); !isTCP && !h.Command.IsLocal() {
		return errors.New("the PROXY header names no TCP client")
	}
	return nil
}

// connectionContext is the http.Server.ConnContext of a listener. It keeps the peer that a PROXY header hides.
func connectionContext(ctx context.Context, c net.Conn) context.Context {
	if secured, ok := c.(*tls.Conn); ok {
		if proxied, ok := secured.NetConn().(*proxyproto.Conn); ok {
			ctx = httpapi.WithSocketPeer(ctx, proxied.Raw().RemoteAddr())
		}
	}
	if counted, ok := countedConn(c); ok {
		ctx = request.WithConnection(counted.Context(ctx), counted)
	}
	return request.ConnectionContext(ctx, c)
}
