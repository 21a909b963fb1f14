package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/peertls"
)

// connectRoundTrips covers the four round trips of a request on a new connection, with a margin.
const connectRoundTrips = 5

// connectTime estimates what the distance adds to a request on a new connection to a member. It uses the
// round trips of the periodic reports, which a follower knows before it needs them.
func (p *peerNetwork) connectTime(addr raft.ServerAddress) time.Duration {
	return min(connectRoundTrips*p.info.RoundTrip(string(addr)), peertls.DialTimeout)
}

// majorityDistance returns the round trip to the nearest majority of the voters. It is 0 if they are nearby,
// and on a node that does not lead.
func (n *Node) majorityDistance() time.Duration {
	if _, err := n.raft.Leading(); err != nil {
		return 0
	}
	others, need := n.raft.OtherVoters()
	if need < 1 || need > len(others) {
		return 0
	}
	distances := make([]time.Duration, len(others))
	for i, s := range others {
		distances[i] = n.peers.rpc.Distance(s)
	}
	slices.Sort(distances)
	return distances[need-1]
}
