package gatewayapi

import (
	"net/netip"
	"strings"

	"github.com/tokengrove/grove/httpapi/acl"
)

// ApplicationPaths returns the external paths of a decided check, with the other paths that a server
// may take them for. It returns none for a peer that the gateway does not trust.
func (c *Check) ApplicationPaths() (paths []string) {
	if c.gateway != nil && !c.gateway.trusts(c.rq.Input.HTTP) {
		return nil
	}
	for _, q := range c.questions {
		if strings.HasPrefix(q.Path, acl.ExternalPrefix) {
			paths = append(append(paths, q.Path), q.aliases...)
		}
	}
	return paths
}

// Client returns the address of the gateway's client, or the zero value if it is unknown. trusted
// reports that the gateway has trusted_addresses, so that nobody else can have reported it.
func (c *Check) Client() (addr netip.Addr, trusted bool) {
	if c.gateway == nil {
		return netip.Addr{}, false
	}
	return c.client, len(c.gateway.TrustedAddresses) > 0
}
