package history

import (
	"slices"
	"time"
)

// Layout places the nodes of a run in zones and regions. The zero value has neither, and all its nodes vote.
type Layout struct {
	// Zones has the nodes of each redundancy zone. One node of a zone votes, and the other is its spare.
	Zones [][]int `json:"zones,omitempty"`
	// Distant is the last node, a non-voter in another region. Its second listener allows stale reads.
	Distant int `json:"distant,omitempty"`
	// RoundTrip is the round trip between the distant node and the others.
	RoundTrip time.Duration `json:"round_trip,omitempty"`
}

// HasZones reports whether l is not the zero value.
func (l Layout) HasZones() bool { return len(l.Zones) > 0 }

// IsDistant reports whether a node is in the distant region.
func (l Layout) IsDistant(node int) bool { return l.HasZones() && node == l.Distant }

// ZoneOf returns the index of a node's zone, or -1.
func (l Layout) ZoneOf(node int) int {
	return slices.IndexFunc(l.Zones, func(zone []int) bool { return slices.Contains(zone, node) })
}

// Neighbors returns the other nodes of a node's zone.
func (l Layout) Neighbors(node int) []int {
	zone := l.ZoneOf(node)
	if zone < 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.Zones[zone]), func(n int) bool { return n == node })
}
