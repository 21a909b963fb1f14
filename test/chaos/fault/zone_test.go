package fault

import (
	"slices"
	"testing"
)

func TestNodesThatMayFailInZones(t *testing.T) {
	t.Parallel()
	all, first := []int{0, 1, 2, 3, 4, 5, 6}, [][]int{{0, 1, 2}}
	kill := func(nodes ...int) Step { return Step{Kind: Kill, Nodes: nodes} }
	for name, c := range map[string]struct {
		voters [][]int
		steps  []Step
		cut    []int // when the last step begins; node 1 leads
	}{
		"a voter":                    {first, []Step{kill(0)}, []int{0}},
		"two voters":                 {first, []Step{kill(0), kill(2)}, all},
		"two after a takeover":       {[][]int{{1, 2, 3}}, []Step{kill(0), kill(2)}, []int{0, 2}},
		"two during a takeover":      {[][]int{{0, 1, 2}, {1, 2, 3}}, []Step{kill(0), kill(2)}, all},
		"half of four voters":        {[][]int{{0, 1, 2, 3}}, []Step{kill(0, 3)}, all},
		"all that do not vote":       {first, []Step{kill(3, 4, 5, 6)}, []int{3, 4, 5, 6}},
		"two voters by themselves":   {first, []Step{{Kind: Partition, Nodes: []int{0, 2}}}, []int{1, 3, 4, 5, 6}},
		"a zone":                     {first, []Step{{Kind: KillZone, Nodes: []int{0, 3}}}, []int{0, 3}},
		"the leader's zone":          {first, []Step{{Kind: CutZone, Nodes: []int{0, 3}, Leader: true}}, []int{1, 4}},
		"a zone beside a dead spare": {first, []Step{kill(3), {Kind: CutZone, Nodes: []int{0, 3}}}, []int{1, 3, 4}},
		"the link between two zones": {first, []Step{{Kind: CutZoneLink, Nodes: []int{0, 3, 2, 5}}}, []int{0, 2, 3, 5}},
		"the region":                 {first, []Step{{Kind: CutRegion, Nodes: []int{6}}}, []int{6}},
	} {
		s := &state{nodes: 7, layout: Regions(), voters: c.voters, steps: map[int]Step{}}
		var cut []int
		for i, st := range c.steps {
			st.Number = i
			cut = s.begin(&st, 1)
		}
		if !slices.Equal(cut, c.cut) {
			t.Errorf("%s: nodes that may fail: %v, want %v", name, cut, c.cut)
		}
	}
}

func TestScheduleWithZones(t *testing.T) {
	t.Parallel()
	layout, seen := Regions(), map[string]bool{}
	schedule := NewWithZones(1, layout)
	for range 500 {
		for _, st := range schedule.Next().Steps {
			seen[st.Kind] = true
			wholeZones := 0
			for _, zone := range layout.Zones {
				if slices.Contains(st.Nodes, zone[0]) && slices.Contains(st.Nodes, zone[1]) {
					wholeZones++
				}
			}
			reach := kindOf(st.Kind).reach
			if reach == oneZone && wholeZones != 1 || (reach == twoZones || reach == majority) && wholeZones < 2 ||
				reach == region && !slices.Equal(st.Nodes, []int{layout.Distant}) {
				t.Errorf("%s hits %v, with %d whole zones", st.Kind, st.Nodes, wholeZones)
			}
		}
	}
	if want := len(Kinds()) + len(ZoneKinds()); len(seen) != want {
		t.Errorf("the schedule has %d kinds, want %d", len(seen), want)
	}
}
