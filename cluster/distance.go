package cluster

import (
	"slices"
	"time"
)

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
