package discovery

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/fsm"
)

// A leftover is an unused cluster whose retry_join addresses lead to another cluster, and to no other
// member of its own. The package makes one when it initializes a machine that later gets the
// configuration of a real cluster. A leftover serves nothing, because it would pass the health check
// and refuse every client's token.
//
// The other cluster needs no proof, no leader and no greater age. A leftover may be older and have
// another key, and it has no client that a wrong answer could lock out.
//
// The first node of a new cluster is unused too. It differs by addresses at which its other nodes are still
// missing, so it does not stop for an unused cluster of one node, which is the likelier leftover.

// trackDestinations updates the other clusters at which retry_join points, with the answers of a round.
// An address that is silent keeps its cluster, so an outage there does not make a leftover healthy.
func (w *ForeignWatch) trackDestinations(answers map[string]Location) {
	known, next := w.knownDestinations(), map[string]string{}
	own := w.cfg.Identity.ClusterID()
	var awaitsNodes, namesRealCluster bool
	for api, p := range answers {
		isEmptyNode := p.NodeID != "" && !p.Initialized
		switch {
		case own == "" || w.isFellowMember(p):
			w.destinations.Store(nil)
			return
		case p.ClusterID != "" && p.ClusterID != own:
			next[api] = p.ClusterID
			namesRealCluster = namesRealCluster || !p.Unused
		case known[api] != "" && !isEmptyNode:
			next[api] = known[api]
			namesRealCluster = true
		case p.ClusterID == "":
			awaitsNodes = true
		}
	}
	if awaitsNodes && !namesRealCluster {
		clear(next)
	}
	w.destinations.Store(&next)
}

func (w *ForeignWatch) knownDestinations() map[string]string {
	if known := w.destinations.Load(); known != nil {
		return *known
	}
	return nil
}

// isFellowMember reports whether another member of this cluster has given the answer p. A member
// that has lost its data and founded a second cluster counts too, because that one stops.
func (w *ForeignWatch) isFellowMember(p Location) bool {
	r := w.cfg.Raft.Get()
	if r == nil || p.NodeID == w.cfg.Raft.ID() {
		return false
	}
	member, listed := localraft.FindServer(r, raft.ServerID(p.NodeID))
	return listed && (p.ClusterID == w.cfg.Identity.ClusterID() || p.Address == string(member.Address))
}

// seemsLeftover reports whether the local replica is that of a leftover. Only a replica that has
// caught up can tell for sure.
func (w *ForeignWatch) seemsLeftover() (seems bool) {
	if len(w.knownDestinations()) == 0 || w.used.Load() {
		return false
	}
	w.cfg.Replica.View(func(m *fsm.Machine) { seems = m.View().IsUnused() })
	if !seems {
		w.used.Store(true)
	}
	return seems
}

// leftoverFault returns a problem if this node's cluster is a leftover.
func (w *ForeignWatch) leftoverFault() fsm.HealthProblem {
	known := w.knownDestinations()
	if len(known) == 0 || !w.cfg.CaughtUp() || !w.seemsLeftover() {
		return fsm.HealthProblem{}
	}
	api := slices.Min(slices.Collect(maps.Keys(known)))
	return fsm.HealthProblem{Cause: fsm.CauseSecondCluster, Reason: fmt.Sprintf(
		"this node has a new and empty cluster of its own, but its retry_join names the cluster %s at %s. "+
			"To join that one, stop this node, move its data directory aside, and start it. "+
			"To keep both clusters, remove the addresses of the other one from retry_join, and restart this node",
		known[api], api)}
}
