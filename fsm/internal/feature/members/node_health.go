package members

import (
	"slices"
	"time"
)

// HealthCause names why a node cannot serve. The values are part of the API and of the wire format.
type HealthCause string

// The causes of a HealthProblem.
const (
	CauseUninitialized HealthCause = "uninitialized"  // the node is in no cluster yet
	CauseRemoved       HealthCause = "removed"        // it was removed from its cluster
	CauseStarting      HealthCause = "starting"       // it has not caught up since its start
	CauseNoLeader      HealthCause = "no_leader"      // an election takes too long
	CauseNoQuorum      HealthCause = "no_quorum"      // too few voters answer, or can write
	CauseCutOff        HealthCause = "cut_off"        // it has no contact with the leader of the others
	CauseBehind        HealthCause = "behind"         // its state is not confirmed as current
	CauseDiskFailed    HealthCause = "disk_failed"    // it cannot write its log
	CauseDiskSlow      HealthCause = "disk_slow"      // its disk is much slower than those of a majority
	CauseAudit         HealthCause = "audit"          // none of its audit devices works
	CauseArchive       HealthCause = "archive"        // the archive does not confirm its cluster as the primary
	CauseSecondCluster HealthCause = "second_cluster" // init has split it from an older cluster
	CauseDuplicate     HealthCause = "duplicate"      // another process runs as this node
)

// HealthProblem says why a node cannot serve now. The zero value describes a healthy node. It is not
// part of the state. The JSON names are part of the wire format.
type HealthProblem struct {
	Cause HealthCause `json:"cause"`
	// Reason explains the cause. Callers without a token can read it.
	Reason string `json:"reason"`
}

// Exists reports whether the node is unhealthy.
func (p HealthProblem) Exists() bool { return p.Cause != "" }

const (
	// maxElectionTime is much longer than an ordinary election takes.
	maxElectionTime = 5 * time.Second
	// maxHealthyAge is how far the state of a node with a leader may be behind.
	maxHealthyAge = 5 * time.Second
)

// Health is the definition of a node's health: it returns why the node cannot serve at now. A node is
// healthy during an ordinary election, because its requests wait for the next leader and succeed.
func (st *ClusterStatus) Health(now time.Time) HealthProblem {
	switch {
	case !st.Initialized:
		return HealthProblem{CauseUninitialized, "this node is not in a cluster yet"}
	case st.IsRemoved():
		return HealthProblem{CauseRemoved, "this node was removed from its cluster"}
	case st.Fault.Exists():
		return st.Fault
	case st.StateAge == UnknownAge:
		return HealthProblem{CauseStarting, "this node has not caught up with a leader since its start"}
	case st.LacksLeader(now):
		return HealthProblem{CauseNoLeader, "this node has had no leader for more than " + maxElectionTime.String()}
	case st.Lagging, st.Leader.ID != "" && st.StateAge > maxHealthyAge:
		return HealthProblem{CauseBehind, "this node is far behind its leader"}
	}
	return HealthProblem{}
}

// LacksLeader reports whether the node has been without a leader for too long to expect one soon.
func (st *ClusterStatus) LacksLeader(now time.Time) bool {
	if st.Leader.ID != "" {
		return false
	}
	electionOverdue := now.Sub(st.LeaderSince) > maxElectionTime
	return electionOverdue || st.Fault.Cause == CauseNoQuorum || st.Fault.Cause == CauseCutOff
}

// IsRemoved reports whether the node was taken out of its cluster's configuration.
func (st *ClusterStatus) IsRemoved() bool {
	return st.Initialized && len(st.Servers) > 0 &&
		!slices.ContainsFunc(st.Servers, func(s Server) bool { return s.ID == st.NodeID })
}

// IsVoter reports whether the node votes in its cluster's configuration.
func (st *ClusterStatus) IsVoter() bool {
	return slices.ContainsFunc(st.Servers, func(s Server) bool { return s.ID == st.NodeID && s.Voter })
}

// CountVoters returns the number of voters in the configuration of the node's cluster.
func (st *ClusterStatus) CountVoters() (voters int) {
	for _, s := range st.Servers {
		if s.Voter {
			voters++
		}
	}
	return voters
}
