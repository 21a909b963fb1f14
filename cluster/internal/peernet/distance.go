package peernet

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/peertls"
)

// connectRoundTrips covers the four round trips of a request on a new connection, with a margin.
const connectRoundTrips = 5

// ConnectTime estimates how much time the network's round trips add to a request on a new
// connection to a member. It uses the round trips of the periodic reports, so a follower has an
// estimate before it needs one.
func (p *Network) ConnectTime(addr raft.ServerAddress) time.Duration {
	return min(connectRoundTrips*p.Info.RoundTrip(string(addr)), peertls.DialTimeout)
}

// MajorityDistance returns the round trip to the nearest majority of the voters. It is 0 if they are nearby,
// and on a node that does not lead.
func (p *Network) MajorityDistance() time.Duration {
	if _, err := p.Raft.Leading(); err != nil {
		return 0
	}
	others, need := p.Raft.OtherVoters()
	if need < 1 || need > len(others) {
		return 0
	}
	distances := make([]time.Duration, len(others))
	for i, s := range others {
		distances[i] = p.RPC.Distance(s)
	}
	slices.Sort(distances)
	return distances[need-1]
}
