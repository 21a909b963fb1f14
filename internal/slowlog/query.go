package slowlog

import (
	"cmp"
	"slices"
	"time"

	"github.com/tokengrove/grove/internal/phase"
)

// The JSON of these types is part of the calls between nodes. That of Selection, Node and List is also part of the API.

// Query selects requests by the time of their answers.
type Query struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"` // exclusive; zero: no end
	// SlowestFirst replaces the usual order, in which the latest request is the first.
	SlowestFirst bool `json:"slowest_first"`
	Limit        int  `json:"limit"`
}

// Selection is the result of a Query.
type Selection struct {
	Requests []phase.Report `json:"requests"`
	Total    int            `json:"total"` // of the matches, before the limit
}

// Node has the two figures of a node that tell a slow disk from a slow link.
type Node struct {
	ID         string  `json:"node_id"`
	DiskMillis float64 `json:"disk_ms"`
	// RoundTripMillis is measured by the node that was asked, and 0 for that node.
	RoundTripMillis float64 `json:"round_trip_ms"`
	// Error is the reason why the node's requests and figures are missing.
	Error string `json:"error,omitempty"`
}

// List is the response of sys/grove/slow-requests.
type List struct {
	Selection
	ThresholdMillis int64  `json:"threshold_ms"`
	Nodes           []Node `json:"nodes,omitempty"`
}

func (q Query) matches(r *phase.Report) bool {
	return !r.Time.Before(q.Since) && (q.Until.IsZero() || r.Time.Before(q.Until))
}

// Merge joins the selections of several nodes, in the order and up to the limit of q.
func (q Query) Merge(parts ...Selection) Selection {
	all := Selection{Requests: []phase.Report{}}
	for _, s := range parts {
		all.Requests, all.Total = append(all.Requests, s.Requests...), all.Total+s.Total
	}
	slices.SortFunc(all.Requests, func(a, b phase.Report) int {
		if q.SlowestFirst && a.Millis != b.Millis {
			return cmp.Compare(b.Millis, a.Millis)
		}
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID))
	})
	all.Requests = takeInTurns(all.Requests, q.Limit)
	return all
}

// takeInTurns shortens a list to the limit, and keeps its order. The causes and their parties take turns at the
// places, so that a flood of one hides no other.
func takeInTurns(requests []phase.Report, limit int) []phase.Report {
	turns, positions, seen := make([]int, len(requests)), make([]int, len(requests)), map[string]int{}
	for i, r := range requests {
		cause := ""
		if len(r.Phases) > 0 {
			cause = r.Phases[0].Phase + " " + partyOf(&r)
		}
		turns[i], positions[i] = seen[cause], i
		seen[cause]++
	}
	slices.SortStableFunc(positions, func(a, b int) int { return cmp.Compare(turns[a], turns[b]) })
	positions = positions[:min(len(positions), max(0, limit))]
	slices.Sort(positions)
	taken := make([]phase.Report, len(positions))
	for i, position := range positions {
		taken[i] = requests[position]
	}
	return taken
}
