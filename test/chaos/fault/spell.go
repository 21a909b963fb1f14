package fault

import (
	"slices"
	"time"
)

// Spells configures the sick spells of a schedule. The zero value has none.
type Spells struct {
	// Length is the planned duration of a spell. The real one depends on how fast the nodes recover.
	Length time.Duration
	// Sicknesses are the names to draw from; empty: all.
	Sicknesses []string
}

const (
	// warmUp precedes the first spell, and shows the normal speed of the cluster.
	warmUp = 3 * second
	// betweenSpells is the planned time from one spell to the next.
	betweenSpells = 40 * second
	// calm is a time without further faults that suffices to judge the speed of the healthy nodes.
	calm = 13 * second
	// recovery is the planned time for injecting and healing the faults of a slot.
	recovery = 2 * second
)

// WithSpells makes s keep one node sick for most of the time, and returns s.
func (s *Schedule) WithSpells(spells Spells) *Schedule {
	if len(spells.Sicknesses) == 0 {
		spells.Sicknesses = Sicknesses()
	}
	if s.spells = spells; spells.Length > 0 {
		s.planned = []Slot{{Rest: warmUp}}
	}
	return s
}

// planSpell returns the slots of one spell and of the time until the next one. At first the sickness is the
// only fault. Then so many nodes are killed that the majority needs the sick one, and ordinary faults follow.
// Those that never overlap with another fault wait for the end of the spell.
func (s *Schedule) planSpell() []Slot {
	spell := s.drawSpell()
	during := []Slot{{Rest: max(calm, s.spells.Length/5)}, {Steps: []Step{s.longKill(spell)}}}
	var after []Slot
	for plannedTime(during) < s.spells.Length && plannedTime(after) < betweenSpells {
		slot := s.drawSlot()
		if kindOf(slot.Steps[0].Kind).alone {
			after = append(after, slot)
			continue
		}
		if s.rng.IntN(6) == 0 {
			slot.Rest = calm
		}
		during = append(during, slot)
	}
	during[len(during)-1].Rest += max(0, s.spells.Length-plannedTime(during))
	for i := range during {
		during[i].Spell = spell
	}
	for plannedTime(after) < betweenSpells {
		after = append(after, s.drawSlot())
	}
	return append(during, after...)
}

// drawSpell removes the next spell from a shuffled bag. The bag has each sickness once, in turn for a leader
// and for a follower, and then each for the other role.
func (s *Schedule) drawSpell() *Step {
	if len(s.spellBag) == 0 {
		order, first := s.rng.Perm(len(s.spells.Sicknesses)), s.rng.IntN(2)
		for round := range 2 {
			for i, k := range order {
				s.spellBag = append(s.spellBag, Step{Kind: s.spells.Sicknesses[k], Leader: (i+round)%2 == first})
			}
		}
	}
	spell := s.spellBag[0]
	s.spellBag = s.spellBag[1:]
	s.count++
	spell.Number, spell.Nodes = s.count, []int{s.rng.IntN(s.homeNodes())}
	return &spell
}

// longKill returns a kill of the largest minority of the voters, with the leader. It outlasts the time in which
// the other nodes must serve again, or must report that they cannot.
func (s *Schedule) longKill(spell *Step) Step {
	sick := sicknessOf(spell.Kind)
	hold := max(sick.patience, maxSyncs*sick.sync)
	if hold == 0 || hold > time.Minute {
		hold = SlowFailover
	}
	s.count++
	others := slices.DeleteFunc(s.rng.Perm(s.homeNodes()), func(n int) bool { return n == spell.Nodes[0] })
	size := s.minority()
	if s.layout.HasZones() {
		size = (len(s.layout.Zones) - 1) / 2
	}
	return Step{Number: s.count, Kind: Kill, Nodes: others[:size], Leader: true, Hold: hold + 2*second}
}

// plannedTime estimates the duration of slots. A schedule that read a clock would not repeat with its seed.
func plannedTime(slots []Slot) (sum time.Duration) {
	for _, slot := range slots {
		sum += slot.Rest
		if n := len(slot.Steps); n > 0 {
			sum += max(slot.Steps[0].Hold, slot.Lag+slot.Steps[n-1].Hold) + recovery
		}
	}
	return sum
}
