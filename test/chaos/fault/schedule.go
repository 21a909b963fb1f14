package fault

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// Step is one fault with its parameters.
type Step struct {
	Number int
	Kind   string
	// Nodes are the nodes that the fault hits. If Leader is set, the leader replaces the first.
	Nodes  []int
	Leader bool
	Hold   time.Duration
	// Level is the severity, from 0 to 99. Its meaning depends on the kind.
	Level int
	// Shift is how far MostClocks puts the clocks ahead; negative: back.
	Shift time.Duration
}

// MaxShift bounds Step.Shift in both directions. The credentials that the load needs outlast a leap of that size.
const MaxShift = 15 * time.Minute

// Slot is one fault, two that overlap, or only a rest.
type Slot struct {
	Steps []Step
	Lag   time.Duration // between the starts of two faults
	Rest  time.Duration // pause after the faults
	// Spell is the sickness that lasts meanwhile, or nil. The slots of one spell share the pointer.
	Spell *Step
}

// Schedule is an endless sequence of slots. It draws the kinds from a shuffled bag: first each kind
// once, so that short runs cover many kinds, then the kinds again by weight.
type Schedule struct {
	rng    *rand.Rand
	nodes  int
	layout history.Layout
	kinds  []kind
	bag    []kind
	count  int
	// ahead is the largest Step.Shift so far.
	ahead time.Duration

	spells   Spells
	spellBag []Step
	planned  []Slot // up to the next spell
}

// New returns the schedule of a seed for a cluster of the given size. names selects the kinds;
// without names all kinds are used. Unknown names are ignored.
func New(seed uint64, nodes int, names ...string) *Schedule {
	s := &Schedule{rng: rand.New(rand.NewPCG(seed, uint64(nodes))), nodes: nodes}
	s.selectKinds(catalogue, names)
	return s
}

func (s *Schedule) selectKinds(all []kind, names []string) {
	for _, k := range all {
		if len(names) > 0 && !slices.Contains(names, k.name) || k.name == Ring && s.nodes < 4 {
			continue
		}
		s.kinds = append(s.kinds, k)
	}
}

// Next returns the next slot.
func (s *Schedule) Next() Slot {
	if s.spells.Length == 0 {
		return s.drawSlot()
	}
	if len(s.planned) == 0 {
		s.planned = s.planSpell()
	}
	slot := s.planned[0]
	s.planned = s.planned[1:]
	return slot
}

// drawSlot returns a slot with the next one or two kinds of the bag.
func (s *Schedule) drawSlot() Slot {
	k := s.draw()
	first := s.step(k, s.minority(), nil)
	if k.name == LoseVoters {
		return s.withNextLeaderKilled(first)
	}
	slot := Slot{Steps: []Step{first}, Rest: s.between(second/10, second/2)}
	room := s.minority()
	if k.reach != noNode && k.reach != region {
		room -= len(first.Nodes)
	}
	together := s.rng.IntN(6) > 0
	s.fill()
	next := s.bag[0]
	if !together || k.alone || next.alone || k.name == next.name || room < s.leastNodes(next) ||
		next.reach == region && slices.Contains(first.Nodes, s.layout.Distant) {
		return slot
	}
	s.draw()
	slot.Steps = append(slot.Steps, s.step(next, room, first.Nodes))
	slot.Lag = s.between(0, first.Hold)
	return slot
}

// minority returns the number of nodes that faults may hit together. With zones, two voters can be among them.
func (s *Schedule) minority() int { return (s.homeNodes() - 1) / 2 }

// leastNodes returns the room that a kind needs in the minority.
func (s *Schedule) leastNodes(k kind) int {
	switch k.reach {
	case noNode, region:
		return 0
	case oneZone:
		return len(s.layout.Zones[0])
	}
	return 1
}

// draw removes the next kind from the bag.
func (s *Schedule) draw() kind {
	s.fill()
	k := s.bag[0]
	s.bag = s.bag[1:]
	return k
}

func (s *Schedule) fill() {
	if len(s.bag) > 0 {
		return
	}
	var more []kind
	for _, k := range s.kinds {
		for range k.weight - 1 {
			more = append(more, k)
		}
	}
	for _, part := range [][]kind{slices.Clone(s.kinds), more} {
		s.rng.Shuffle(len(part), func(i, j int) { part[i], part[j] = part[j], part[i] })
		s.bag = append(s.bag, part...)
	}
}

// step creates a fault of kind k that avoids the taken nodes. It hits at most room nodes, unless k
// reaches a majority or all.
func (s *Schedule) step(k kind, room int, taken []int) Step {
	s.count++
	st := Step{
		Number: s.count, Kind: k.name, Leader: s.rng.IntN(2) == 0, Hold: s.between(k.holds[0], k.holds[1]),
		Level: s.rng.IntN(100),
	}
	size := 1
	switch k.reach {
	case noNode:
		size, st.Leader = 0, false
	case minority:
		size = 1 + s.rng.IntN(max(1, room))
	case majority:
		size = s.nodes/2 + 1
	case everyone:
		size = s.nodes
	case oneZone:
		size = len(s.layout.Zones[0])
	case twoZones:
		size = 2 * len(s.layout.Zones[0])
	case region:
		st.Nodes, st.Leader = []int{s.layout.Distant}, false
	}
	if k.name == MostClocks {
		size, st.Shift = size+s.rng.IntN(s.nodes-size+1), s.drawShift()
	}
	for _, n := range s.drawNodes(k) {
		if len(st.Nodes) < size && !slices.Contains(taken, n) {
			st.Nodes = append(st.Nodes, n)
		}
	}
	return st
}

// drawShift returns a step back, or one that goes further ahead than all before it: the cluster's time does not
// return after a leap, so a smaller step would change nothing. Two leaps differ by more than any fault keeps all nodes
// off, because a cluster cannot tell such a pause from a step between two offsets that it has had.
func (s *Schedule) drawShift() time.Duration {
	if s.rng.IntN(2) == 0 {
		return -s.between(time.Minute, MaxShift)
	}
	if further := s.ahead + s.between(time.Minute, 2*time.Minute); further <= MaxShift {
		s.ahead = further
	}
	return s.ahead
}

func (s *Schedule) between(a, b time.Duration) time.Duration {
	return a + time.Duration(s.rng.Int64N(int64(b-a)+1)).Round(time.Millisecond)
}
