package clusterapi

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/zone"
)

// zoneState is an entry of redundancy_zones in the autopilot's state.
type zoneState struct {
	Servers          []string `json:"servers"`
	Voters           []string `json:"voters"`
	FailureTolerance int      `json:"failure_tolerance"`

	eligible int // healthy servers that vote or may vote
}

// describeZones adds the redundancy zones, and what the cluster survives, to the autopilot's state.
func describeZones(state map[string]any, st fsm.AutopilotStatus) {
	zones, spares := map[string]*zoneState{}, 0
	var members []zone.Member
	for _, s := range st.Servers {
		votes, spare := s.Status == "leader" || s.Status == "voter", s.NodeType == "zone-standby"
		members = append(members, zone.Member{ID: s.ID, Zone: s.Zone, Voter: votes, Healthy: s.Healthy})
		if s.Zone == "" {
			continue
		}
		if zones[s.Zone] == nil {
			zones[s.Zone] = &zoneState{Voters: []string{}}
		}
		z := zones[s.Zone]
		z.Servers = append(z.Servers, s.ID)
		if votes {
			z.Voters = append(z.Voters, s.ID)
		}
		if s.Healthy && (votes || spare) {
			z.eligible++
			z.FailureTolerance = z.eligible - 1
		}
		if s.Healthy && spare && !votes {
			spares++
		}
	}
	state["optimistic_failure_tolerance"] = st.FailureTolerance + spares
	if len(zones) > 0 {
		state["redundancy_zones"], state["critical_zones"] = zones, wire.OrEmpty(zone.Critical(members))
	}
}

// cleanedUp returns the IDs of the nodes that were removed as dead, and may return.
func cleanedUp(v fsm.ClusterView, st fsm.AutopilotStatus) (ids []string) {
	listed := map[string]bool{}
	for _, s := range st.Servers {
		listed[s.ID] = true
	}
	for _, member := range v.Membership().CleanedUp() {
		if !listed[member.ID] {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// ownZone returns the redundancy zone of this node, or "".
func ownZone(st fsm.ClusterStatus) string {
	for _, s := range st.Servers {
		if s.ID == st.NodeID {
			return s.Zone
		}
	}
	return ""
}

// collectRoundTrips yields the round trips of a leader. A follower asks the others too rarely.
func collectRoundTrips(st fsm.ClusterStatus, yield func(metric.Metric)) {
	for _, s := range st.Servers {
		if st.IsLeader && s.RoundTrip > 0 {
			yield(metric.Metric{ID: metric.PeerRoundTrip, LabelValue: s.ID, Value: s.RoundTrip.Seconds()})
		}
	}
}
