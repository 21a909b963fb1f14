package fault

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// The kinds of fault that need a layout with zones.
const (
	// KillZone kills all nodes of a zone.
	KillZone = "kill-zone"
	// CutZone disconnects a zone from all other nodes.
	CutZone = "cut-zone"
	// CutZoneLink disconnects two zones from each other. Both still reach the third zone and the distant node.
	CutZoneLink = "cut-zone-link"
	// CutRegion disconnects the distant node, mostly for longer than max_stale_age.
	CutRegion = "cut-region"
	// LoseRegion disconnects it for so long that its connections end, and that it may need a snapshot.
	LoseRegion = "lose-region"
	// LoseVoters kills the leader for so long that its spare takes over. The next leader is then killed too, which
	// three voters survive only because of the spare.
	LoseVoters = "lose-voters"
)

// The rules of autopilot in a layout with zones. They are shorter than the defaults, so that votes move during
// ordinary faults.
const (
	LastContactThreshold = 3 * second
	StabilizationTime    = 2 * second
)

// The times in which a spare gets the vote of a dead voter.
const (
	// TakeoverTime applies under one leader and without further faults. The threshold is followed by up to a second
	// each for the next round of autopilot, the questions to the dead voter, the two changes of the
	// configuration, and the update of the state that autopilot reports.
	TakeoverTime = LastContactThreshold + 4*second
	// SlowTakeoverTime also allows for elections, after each of which the threshold counts anew, and for further
	// faults, which delay the leader's polls.
	SlowTakeoverTime = 15 * second
)

// zoneCatalogue lists the kinds that need zones. Its order affects the schedule of a seed.
var zoneCatalogue = []kind{
	{KillZone, 10, oneZone, false, down, [2]time.Duration{2 * second, 10 * second}},
	{CutZone, 10, oneZone, false, disconnected, [2]time.Duration{2 * second, 10 * second}},
	{CutZoneLink, 5, twoZones, true, disconnected, [2]time.Duration{3 * second, 8 * second}},
	{CutRegion, 14, region, false, disconnected, [2]time.Duration{second / 2, 6 * second}},
	{LoseRegion, 3, region, false, disconnected, [2]time.Duration{15 * second, 25 * second}},
	{LoseVoters, 3, one, true, down, [2]time.Duration{SlowTakeoverTime + 6*second, SlowTakeoverTime + 8*second}},
}

// ZoneKinds returns the names of the kinds that need zones. Kinds omits them.
func ZoneKinds() []string { return namesOf(zoneCatalogue) }

// Regions returns the layout with six nodes in three zones and a distant non-voter.
func Regions() history.Layout {
	return history.Layout{Zones: [][]int{{0, 3}, {1, 4}, {2, 5}}, Distant: 6, RoundTrip: 80 * time.Millisecond}
}

// NewWithZones is New for a layout with zones. It also draws from ZoneKinds.
func NewWithZones(seed uint64, layout history.Layout, names ...string) *Schedule {
	nodes := layout.Distant + 1
	s := &Schedule{rng: rand.New(rand.NewPCG(seed, uint64(nodes))), nodes: nodes, layout: layout}
	s.selectKinds(slices.Concat(catalogue, zoneCatalogue), names)
	return s
}

// drawNodes returns all nodes in a random order. For a kind that hits zones or a majority, the nodes of a zone
// stand together: two zones have a majority of the votes, whichever of their nodes hold them.
func (s *Schedule) drawNodes(k kind) []int {
	if !s.layout.HasZones() || !slices.Contains([]reach{oneZone, twoZones, majority}, k.reach) {
		return s.rng.Perm(s.nodes)
	}
	var nodes []int
	for _, zone := range s.rng.Perm(len(s.layout.Zones)) {
		nodes = append(nodes, s.layout.Zones[zone]...)
	}
	return append(nodes, s.layout.Distant)
}

// homeNodes returns the number of nodes without the distant one.
func (s *Schedule) homeNodes() int {
	if s.layout.HasZones() {
		return s.nodes - 1
	}
	return s.nodes
}

// withNextLeaderKilled returns the slot of a step of LoseVoters.
func (s *Schedule) withNextLeaderKilled(first Step) Slot {
	first.Leader = true
	next := s.step(kindOf(Kill), 1, first.Nodes)
	next.Leader = true
	return Slot{Steps: []Step{first, next}, Lag: SlowTakeoverTime + 3*second, Rest: second}
}

// resolveZone moves a step that hits one zone to the leader's, if it asks for that, and away from faulty nodes.
func (s *state) resolveZone(st *Step, leader int) {
	candidates := [][]int{st.Nodes}
	if zone := s.layout.ZoneOf(leader); st.Leader && zone >= 0 {
		candidates = [][]int{s.layout.Zones[zone], st.Nodes}
	}
	for _, zone := range append(candidates, s.layout.Zones...) {
		if !slices.ContainsFunc(zone, s.isFaulty) {
			st.Nodes = slices.Clone(zone)
			return
		}
	}
}
