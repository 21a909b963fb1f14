package fault

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestSpellsCoverEverySicknessRoleAndKind(t *testing.T) {
	t.Parallel()
	s := New(1, 5).WithSpells(Spells{Length: 2 * time.Minute})
	spells, kinds := map[string]bool{}, map[string]bool{}
	for range 2 * len(sicknesses) {
		slots := s.planSpell()
		spells[fmt.Sprint(slots[0].Spell.Kind, slots[0].Spell.Leader)] = true
		for _, slot := range slots {
			for _, st := range slot.Steps {
				if kinds[st.Kind] = true; slot.Spell != nil && kindOf(st.Kind).alone {
					t.Errorf("%s overlaps with a spell", st.Kind)
				}
			}
		}
		if got := plannedTime(slices.DeleteFunc(slots, func(s Slot) bool { return s.Spell == nil })); got < 2*time.Minute {
			t.Errorf("a spell lasts %s, want 2m", got)
		}
	}
	if len(spells) != 2*len(sicknesses) || len(kinds) != len(catalogue) {
		t.Errorf("got the spells %v and the kinds %v, want all", spells, kinds)
	}
}

func TestNodesThatMustServeInASpell(t *testing.T) {
	t.Parallel()
	all := []int{0, 1, 2, 3, 4}
	for name, c := range map[string]struct {
		sickness          string // of node 0, while node 1 leads
		killed, cut, slow []int
	}{
		"a healthy majority":       {Sync2s, []int{2}, []int{0, 2}, nil},
		"the sick node is spared":  {Sync2s, []int{0}, []int{0, 1}, nil},
		"the sick node is needed":  {Sync2s, []int{1, 2}, all, []int{3, 4}},
		"no majority can write":    {SyncHangs, []int{1, 2}, all, nil},
		"a cut link and one kill":  {CutLink, []int{2}, []int{0, 1, 2}, nil},
		"a cut link and two kills": {CutLink, []int{2, 3}, all, nil},
	} {
		s := &state{nodes: 5, steps: map[int]Step{}}
		s.beginSpell(&Step{Kind: c.sickness, Nodes: []int{0}}, 1)
		cut := s.begin(&Step{Kind: Kill, Nodes: c.killed}, 1)
		if slow, _ := s.slowMajority(); !slices.Equal(cut, c.cut) || !slices.Equal(slow, c.slow) {
			t.Errorf("%s: %v may fail and %v must serve slowly, want %v and %v", name, cut, slow, c.cut, c.slow)
		}
	}
}
