package gatewayapi

import (
	"context"
	"net/http"

	"github.com/tokengrove/grove/engine"
)

type peerKey struct{}

// WithPeer returns a copy of r that remembers its remote address. A listener calls it before it
// replaces that address by the one in X-Forwarded-For.
func WithPeer(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), peerKey{}, r.RemoteAddr))
}

// trusts reports whether a check comes from the gateway. A proxy that the listener trusts is either
// in front of Grove and reports the gateway's address, or is the gateway and reports its client's.
func (g *gateway) trusts(r *http.Request) bool {
	if engine.AddressAllowed(g.TrustedAddresses, r.RemoteAddr) {
		return true
	}
	peer, ok := r.Context().Value(peerKey{}).(string)
	return ok && engine.AddressAllowed(g.TrustedAddresses, peer)
}
