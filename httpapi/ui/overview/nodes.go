package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// roundTripPrecision keeps the table from changing with every measurement.
const roundTripPrecision = 100 * time.Microsecond

// member is a node in the response of sys/ha-status.
type member struct {
	ID         string `json:"node_id"`
	Address    string `json:"api_address"`
	SkewMillis int64  `json:"clock_skew_ms"`
	Version    string
	Zone       string `json:"redundancy_zone"`
}

// health is the autopilot's state.
type health struct {
	Healthy          bool
	FailureTolerance int `json:"failure_tolerance"`
	Leader           string
	Servers          map[string]*serverHealth
	Zones            map[string]struct{} `json:"redundancy_zones"`
	CriticalZones    []string            `json:"critical_zones"`
	CleanedUp        []string            `json:"cleaned_up"`
}

type serverHealth struct {
	Status, Version string
	Healthy         bool
	Reason          string `json:"unhealthy_reason"`
	LastContact     string `json:"last_contact"`
	RoundTrip       string `json:"round_trip"`
	Zone            string `json:"redundancy_zone"`
	NodeType        string `json:"node_type"`
	LastIndex       uint64 `json:"last_index"`
	// MaxClusterVersion is nil if the node has not reported it.
	MaxClusterVersion *uint32 `json:"max_cluster_version"`
}

// quorum describes the members that a node without a leader reaches.
type quorum struct {
	Voters, Needed, Answering int
	Silent                    []silentNode
}

type silentNode struct {
	ID      string `json:"node_id"`
	Address string
	Voter   bool
}

// nodeRow is a row of the table of nodes. Member or Health is nil if its call has failed.
type nodeRow struct {
	ID, Version  string
	Zone         string
	Member       *member
	Health       *serverHealth
	Lag          uint64 // log entries behind the leader
	LastContact  time.Duration
	RoundTrip    time.Duration // to the leader
	NeedsUpgrade bool
	// Without a leader, a node is either silent or answers.
	Silent, Answers bool
}

// needsUpgrade reports whether a node supports an older cluster version than another node does.
func (h health) needsUpgrade(id string) bool {
	node := h.Servers[id]
	if node == nil || node.MaxClusterVersion == nil {
		return false
	}
	for _, other := range h.Servers {
		if other.MaxClusterVersion != nil && *other.MaxClusterVersion > *node.MaxClusterVersion {
			return true
		}
	}
	return false
}

// Nodes joins the members with their health, and sorts them by ID.
func (d *cluster) Nodes() []nodeRow {
	rows := map[string]nodeRow{}
	for _, m := range d.Members.Data.Nodes {
		row := nodeRow{ID: m.ID, Version: m.Version, Zone: m.Zone, Member: &m}
		if q := d.Stats.Data.Quorum; q != nil {
			row.Silent = slices.ContainsFunc(q.Silent, func(n silentNode) bool { return n.ID == m.ID })
			row.Answers = !row.Silent
		}
		rows[m.ID] = row
	}
	servers := d.Health.Data.Servers
	for id, h := range servers {
		row := rows[id]
		row.ID, row.Version, row.Health = id, cmp.Or(row.Version, h.Version), h
		row.NeedsUpgrade = d.Health.Data.needsUpgrade(id)
		row.LastContact, _ = time.ParseDuration(h.LastContact) // the API formats a time.Duration
		row.Zone = cmp.Or(h.Zone, row.Zone)
		if roundTrip, err := time.ParseDuration(h.RoundTrip); err == nil {
			row.RoundTrip = max(roundTrip.Round(roundTripPrecision), roundTripPrecision)
		}
		if leader := servers[d.Health.Data.Leader]; leader != nil {
			// The indexes are sampled separately, so a follower can seem to be ahead.
			row.Lag = leader.LastIndex - min(leader.LastIndex, h.LastIndex)
		}
		rows[id] = row
	}
	return slices.SortedFunc(maps.Values(rows), func(a, b nodeRow) int { return cmp.Compare(a.ID, b.ID) })
}
