package peernet

import (
	"context"
	"net"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// nameRefreshInterval is how often a node looks up the host names of the members. Connections are
// long-lived, so the lookups for new ones alone would show neither that the resolver fails nor that
// it works again.
const nameRefreshInterval = 15 * time.Second

// RefreshNames looks up the names of the members until ctx ends.
func (p *Network) RefreshNames(ctx context.Context) {
	for ; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(nameRefreshInterval)) {
		p.Names.Refresh(p.MemberHosts())
	}
}

// LookupWarning names the members whose lookups fail, or is empty.
func (p *Network) LookupWarning() string { return p.Names.Warning(p.MemberHosts()) }

// MemberHosts returns the hosts in the addresses of the members.
func (p *Network) MemberHosts() (hosts []string) {
	for _, s := range p.Raft.Servers() {
		if host, _, err := net.SplitHostPort(string(s.Address)); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}
