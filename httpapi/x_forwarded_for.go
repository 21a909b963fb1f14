package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const forwardedFor = "X-Forwarded-For"

var errNotForwarded = apierror.New(http.StatusBadRequest,
	"missing x-forwarded-for header and configured to reject when not present")

// Proxies lists the proxies whose X-Forwarded-For header is trusted. The zero value trusts none, so
// the client is the peer of the connection.
type Proxies struct {
	Addresses []string // IP addresses and CIDR blocks
	HopSkips  int      // number of trailing header entries that are further proxies
	// RejectNotPresent refuses requests without the header. RejectNotAuthorized refuses requests
	// that have it but do not come from a trusted proxy. If such a request is accepted, its client
	// is the peer of the connection.
	RejectNotPresent, RejectNotAuthorized bool
	// CertificateHeader carries the certificate of the client. It may be "".
	CertificateHeader string
	// CertificateLogin lets that certificate log in. A certificate is public, so this trusts the proxies
	// with the identity of every client.
	CertificateLogin bool
}

// Validate checks the configuration.
func (p *Proxies) Validate() error {
	if p.HopSkips < 0 {
		return fmt.Errorf("x_forwarded_for_hop_skips cannot be negative but set to %d", p.HopSkips)
	}
	if _, err := engine.ParseCIDRs(p.Addresses); err != nil {
		return fmt.Errorf("x_forwarded_for_authorized_addrs: %w", err)
	}
	return nil
}

// Include reports whether remote, in host:port form, is a trusted proxy.
func (p *Proxies) Include(remote string) bool {
	return len(p.Addresses) > 0 && engine.AddressAllowed(p.Addresses, remote)
}

// Handler replaces the remote address of each request with the client's before calling next.
//
// It never refuses the authorization check of a gateway, because a gateway may pass on any header of
// its own client. The trusted_addresses of the gateway apply instead. Nor does it refuse a status
// probe that lacks the header.
func (p *Proxies) Handler(next http.Handler) http.Handler {
	switch {
	case len(p.Addresses) == 0 && p.CertificateHeader == "":
		return next
	case len(p.Addresses) == 0:
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(w, p.forwardCertificate(r)) })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fromGateway := isGatewayPath(r.URL.Path)
		if fromGateway {
			r = gatewayapi.WithPeer(r)
		}
		r = p.forwardCertificate(r)
		f := p.identify(r)
		isDirectProbe := f == errNotForwarded && isStatusProbe(r)
		if f != nil && (fromGateway || isDirectProbe) {
			r.Header.Del(forwardedFor)
			f = nil
		}
		if f == nil {
			next.ServeHTTP(w, r)
			return
		}
		wire.SetCommonHeaders(w.Header(), r.URL.Path)
		w.WriteHeader(f.Status)
		// A write error only means that the client has disconnected.
		json.NewEncoder(w).Encode(map[string][]string{"errors": f.Messages})
	})
}

// isStatusProbe reports whether r is a health check, or a node's question at a retry_join address. Both
// reach the listener directly. Their answers depend on neither the client's address nor its certificate.
func isStatusProbe(r *http.Request) bool {
	path := r.URL.Path
	if path == "/v1/sys/health" {
		return true
	}
	return r.Method == http.MethodGet && (path == "/v1/sys/grove/cluster" || path == "/v1/sys/init")
}

// forwardCertificate decides which client certificate a request has. If a proxy may have made the
// connection, the connection's certificate is ignored, because all clients of the proxy share it.
func (p *Proxies) forwardCertificate(r *http.Request) *http.Request {
	hasOption, listed := p.CertificateHeader != "", p.Include(r.RemoteAddr)
	values := r.Header.Values(p.CertificateHeader)
	forwards := forwardedNames(r) != "" || strings.Join(values, "") != ""
	switch {
	case hasOption && len(p.Addresses) == 0:
		return withoutCertificate(r, false, noProxyListed)
	case hasOption && listed && !forwards:
		return withoutCertificate(r, p.CertificateLogin, peerIsListed)
	case hasOption && listed:
		return r.WithContext(request.WithForwardedCertificate(r.Context(), values, p.CertificateLogin))
	case listed && forwards, hasOption && p.includeSocketPeer(r):
		return r.WithContext(request.WithForwardedCertificate(r.Context(), nil, false))
	case forwards: // the client may have written the header, so neither the header nor the connection counts
		return withoutCertificate(r, false, unlistedPeerForwards)
	}
	return r
}

// forwardedNames joins all lines of X-Forwarded-For. A client may send an empty one, to which a proxy appends its own.
func forwardedNames(r *http.Request) string { return strings.Join(r.Header.Values(forwardedFor), ",") }

type socketPeerKey struct{}

// WithSocketPeer notes the peer of a connection whose remote address the PROXY protocol may replace.
func WithSocketPeer(ctx context.Context, peer net.Addr) context.Context {
	return context.WithValue(ctx, socketPeerKey{}, peer.String())
}

// includeSocketPeer reports whether the connection is that of a listed proxy, which may have ended TLS and
// named its client in the PROXY protocol.
func (p *Proxies) includeSocketPeer(r *http.Request) bool {
	peer, ok := r.Context().Value(socketPeerKey{}).(string)
	return ok && p.Include(peer)
}

// identify sets r.RemoteAddr to the client's address, or returns the reason to refuse r.
func (p *Proxies) identify(r *http.Request) *apierror.Error {
	names := forwardedNames(r)
	switch {
	case names == "" && p.RejectNotPresent:
		return errNotForwarded
	case names == "":
		return nil
	case !p.Include(r.RemoteAddr) && p.RejectNotAuthorized:
		return apierror.New(http.StatusBadRequest,
			"client address not authorized for x-forwarded-for and configured to reject connection")
	case !p.Include(r.RemoteAddr):
		r.Header.Del(forwardedFor) // keep the untrusted value out of the audit log
		return nil
	}
	hops := strings.Split(names, ",")
	last := len(hops) - 1 - p.HopSkips
	if last < 0 {
		return apierror.New(http.StatusBadRequest,
			fmt.Sprintf("malformed x-forwarded-for configuration or request, "+
				"hops to skip (%d) would skip before earliest chain link (chain length %d)", p.HopSkips, len(hops)))
	}
	client := strings.TrimSpace(hops[last])
	if a, err := netip.ParseAddrPort(client); err == nil { // some proxies add the port
		client = a.Addr().String()
	}
	_, port, _ := net.SplitHostPort(r.RemoteAddr) // keep the proxy's port
	r.RemoteAddr = net.JoinHostPort(client, port)
	return nil
}
