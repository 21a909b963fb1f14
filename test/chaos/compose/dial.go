package compose

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/test/chaos/target"
)

// The ports of the listeners in a container.
const apiPort, localListenerPort = "8200", "8300"

// endpoint is a process of a node, with the IP address of its container.
type endpoint struct{ pid, ip string }

// transport connects the load directly to the node's container, because Docker's proxy for published ports needs a
// quarter of the nodes' processor time. A stopped container has no address, and its published port refuses at once.
func (n *node) transport() *http.Transport {
	t := target.NewTransport()
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, published string) (net.Conn, error) {
		e := n.endpoint.Load()
		if e == nil || !isRunning(e.pid) {
			return dial(ctx, network, published)
		}
		port := localListenerPort
		if strings.HasSuffix(published, ":"+strconv.Itoa(n.port)) {
			port = apiPort
		}
		return dial(ctx, network, net.JoinHostPort(e.ip, port))
	}
	return t
}
