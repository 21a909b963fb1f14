package cluster

import (
	"net"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// nameRefreshInterval is how often a node looks up the names of the members. Connections last, so dials alone
// would show neither a failing resolver nor its return.
const nameRefreshInterval = 15 * time.Second

// dialMember opens a plain connection. The timeout begins after the lookup of a name.
func (n *Node) dialMember(addr string, timeout time.Duration) (net.Conn, error) {
	if n.cfg.Tune.Dial != nil {
		return n.cfg.Tune.Dial(addr, timeout)
	}
	return n.peers.names.Dial(n.tasks.Context(), addr, timeout)
}

// refreshNames runs until the node closes.
func (n *Node) refreshNames() {
	for ctx := n.tasks.Context(); ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(nameRefreshInterval)) {
		n.peers.names.Refresh(n.memberHosts())
	}
}

// lookupWarning names the members whose lookups fail, or is empty.
func (n *Node) lookupWarning() string { return n.peers.names.Warning(n.memberHosts()) }

func (n *Node) memberHosts() (hosts []string) {
	for _, s := range n.raft.Servers() {
		if host, _, err := net.SplitHostPort(string(s.Address)); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}
