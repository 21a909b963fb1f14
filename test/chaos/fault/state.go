package fault

import (
	"slices"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// state holds the faults in progress.
type state struct {
	nodes  int
	layout history.Layout
	mu     sync.Mutex // guards the fields below
	// voters has each list of voters that may be in force. It is nil if all nodes vote.
	voters [][]int
	steps  map[int]Step
	spell  Step // the zero value between spells
}

// begin selects the nodes of a step and returns the nodes that may fail requests from now on.
// leader is the index of the leader, or -1.
func (s *state) begin(st *Step, leader int) (cut []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resolve(st, leader)
	s.steps[st.Number] = *st
	return s.mayFail()
}

// setVoters replaces the lists of voters. Without a list, the former ones stay.
func (s *state) setVoters(lists [][]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(lists) > 0 {
		s.voters = lists
	}
}

// addVoters adds lists of voters, and returns the nodes that may fail requests under any list.
func (s *state) addVoters(lists [][]int) (cut []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.voters = slices.Concat(s.voters, lists)
	return s.mayFail()
}

// mayFail returns the nodes that may fail requests. The caller holds mu.
func (s *state) mayFail() (cut []int) {
	// Without one end of a cut link, the others are fully connected. Either end may fail, since the other may lead.
	ends, oneEnd := s.spell.Nodes, s.spell.Nodes[:min(1, len(s.spell.Nodes))]
	for _, st := range s.steps {
		if st.Kind == CutZoneLink { // never overlaps with a spell or another step
			ends, oneEnd = st.Nodes, st.Nodes[:len(st.Nodes)/2]
		}
	}
	serving := s.serving(oneEnd)
	for n := range s.nodes {
		if !slices.Contains(serving, n) || slices.Contains(ends, n) {
			cut = append(cut, n)
		}
	}
	return cut
}

// beginSpell selects the nodes of a spell: the leader or a follower, and for a cut link both.
func (s *state) beginSpell(st *Step, leader int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	leader, follower := max(leader, 0), st.Nodes[0]
	if follower == leader {
		follower = (leader + 1) % s.nodes
	}
	if s.layout.IsDistant(follower) {
		follower = 0
	}
	for _, n := range s.layout.Neighbors(follower) { // a sick voter is the harder case
		if n != leader && len(s.voters) > 0 && slices.Contains(s.voters[0], n) {
			follower = n
		}
	}
	switch {
	case st.Kind == CutLink:
		st.Nodes = []int{follower, leader}
	case st.Leader:
		st.Nodes = []int{leader}
	default:
		st.Nodes = []int{follower}
	}
	s.spell = *st
}

func (s *state) endSpell() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spell = Step{}
}

// slowMajority returns the healthy nodes that have a majority only together with the sick one, and the time
// within which they must serve.
func (s *state) slowMajority() (nodes []int, patience time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if patience = sicknessOf(s.spell.Kind).patience; patience == 0 || s.serving(s.spell.Nodes) != nil {
		return nil, 0
	}
	return slices.DeleteFunc(s.serving(nil), func(n int) bool { return n == s.spell.Nodes[0] }), patience
}

func (s *state) end(number int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.steps, number)
}

// resolve puts the leader first if the step asks for it, and replaces nodes that another step has
// hit.
func (s *state) resolve(st *Step, leader int) {
	st.Nodes = slices.Clone(st.Nodes)
	switch reach := kindOf(st.Kind).reach; {
	case reach == oneZone:
		s.resolveZone(st, leader)
		return
	case reach == region, reach == twoZones, reach == majority && s.layout.HasZones():
		return // other nodes would change the meaning of the step
	}
	if st.Leader && leader >= 0 && len(st.Nodes) > 0 && !s.isFaulty(leader) {
		if i := slices.Index(st.Nodes, leader); i > 0 {
			st.Nodes[i] = st.Nodes[0]
		}
		st.Nodes[0] = leader
	}
	for i, n := range st.Nodes {
		for free := 0; s.isFaulty(n) && free < s.nodes; free++ {
			if !s.isFaulty(free) && !slices.Contains(st.Nodes, free) {
				n = free
			}
		}
		st.Nodes[i] = n
	}
}

func (s *state) isFaulty(n int) bool {
	for _, other := range s.steps {
		if slices.Contains(other.Nodes, n) {
			return true
		}
	}
	return slices.Contains(s.spell.Nodes, n)
}

// spared returns those of the nodes that no fault hits.
func (s *state) spared(nodes []int) []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(nodes), s.isFaulty)
}

// hasQuorum reports whether a group has a majority of the voters, under each list of them.
func (s *state) hasQuorum(group []int) bool {
	for _, voters := range s.voters {
		outside := slices.DeleteFunc(slices.Clone(voters), func(n int) bool { return slices.Contains(group, n) })
		if 2*len(outside) >= len(voters) {
			return false
		}
	}
	return s.voters != nil || len(group) > s.nodes/2
}

// serving returns the nodes that must serve requests. These are unaffected nodes with a majority of the votes that
// are fully connected among each other and have no connection to another unaffected node. It
// returns nil for other topologies, because the leadership may change repeatedly there or be out of
// reach. The nodes in sick count as affected.
func (s *state) serving(sick []int) []int {
	untouched := make([]bool, s.nodes)
	cut := map[Cut]bool{}
	for n := range untouched {
		untouched[n] = !slices.Contains(sick, n)
	}
	for _, st := range s.steps {
		if shape := kindOf(st.Kind).shape; shape == down || shape == degraded {
			for _, n := range st.Nodes {
				untouched[n] = false
			}
		}
		for _, c := range st.Cuts(s.nodes) {
			cut[c] = true
		}
	}
	linked := func(a, b int) bool { return a == b || !cut[Cut{a, b}] && !cut[Cut{b, a}] }
	for start := range s.nodes {
		if !untouched[start] {
			continue
		}
		var group []int
		for n := range s.nodes {
			if untouched[n] && linked(start, n) {
				group = append(group, n)
			}
		}
		if s.hasQuorum(group) && closed(group, untouched, linked) {
			return group
		}
	}
	return nil
}

// closed reports whether the nodes of group are connected with each other and with no other
// unaffected node.
func closed(group []int, untouched []bool, linked func(a, b int) bool) bool {
	for _, a := range group {
		for b := range untouched {
			if untouched[b] && linked(a, b) != slices.Contains(group, b) {
				return false
			}
		}
	}
	return true
}
