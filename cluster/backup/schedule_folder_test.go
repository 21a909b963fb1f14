package backup

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

func TestAScheduleRecognizesItsFolders(t *testing.T) {
	type folders = []fsm.ScheduleFolder
	own := fsm.ScheduleFolder{Node: "a", Newest: 20}
	shared := fsm.ScheduleFolder{Node: "a", Shared: true, Newest: 20}
	lost := fsm.ScheduleFolder{Node: "a", Newest: 20, MissingSince: 30}
	back := fsm.ScheduleFolder{Node: "a", Newest: 20, Returned: 50}
	for name, c := range map[string]struct {
		known folders
		node  string
		leads bool
		found []uint64
		want  folders
	}{
		"nothing saved yet":             {nil, "a", true, nil, nil},
		"the first snapshots":           {nil, "a", true, []uint64{10, 20}, folders{own}},
		"a lost history":                {nil, "a", true, []uint64{20, 500}, folders{own}},
		"only a leader adopts a folder": {nil, "a", false, []uint64{20}, nil},
		"unchanged":                     {folders{own}, "a", true, []uint64{10, 20}, folders{own}},
		"an unrecorded snapshot":        {folders{own}, "a", true, []uint64{25}, folders{{Node: "a", Newest: 25}}},
		"empty":                         {folders{own}, "a", true, nil, folders{{Node: "a", Newest: 20, MissingSince: 50}}},
		"an older copy":                 {folders{own}, "a", false, []uint64{10}, folders{{Node: "a", Newest: 20, MissingSince: 50}}},
		"snapshots in the wrong folder": {folders{lost}, "a", true, []uint64{10, 40}, folders{lost}},
		"back again":                    {folders{lost}, "a", true, []uint64{20}, folders{back}},
		"back with an unrecorded one":   {folders{lost}, "a", true, []uint64{25}, folders{{Node: "a", Newest: 25, Returned: 50}}},
		"the wrong folder once more":    {folders{back}, "a", true, []uint64{40}, folders{{Node: "a", Newest: 20, MissingSince: 50, Returned: 50}}},
		"a new leader's own, empty one": {folders{own}, "b", true, nil, folders{own}},
		"a new leader's own folder":     {folders{own}, "b", true, []uint64{40}, folders{own, {Node: "b", Newest: 40}}},
		"another node's folder is gone": {folders{lost}, "b", true, []uint64{40}, folders{lost, {Node: "b", Newest: 40}}},
		"the first leader returns":      {folders{own, {Node: "b", Newest: 40}}, "a", true, []uint64{20}, folders{own, {Node: "b", Newest: 40}}},
		"a follower sees the folder":    {folders{own}, "b", false, []uint64{20}, folders{shared}},
		"the share has gone unseen": {folders{own, {Node: "b", Newest: 40}}, "c", false, []uint64{40},
			folders{{Node: "c", Shared: true, Newest: 20, MissingSince: 20}}},
		"a report outlasts the sharing": {folders{lost, {Node: "b", Newest: 40}}, "a", false, []uint64{40},
			folders{{Node: "a", Shared: true, Newest: 20, MissingSince: 30}}},
		"another leader's unrecorded one": {folders{own}, "a", false, []uint64{40}, folders{{Node: "a", Newest: 20, MissingSince: 50}}},
		"a follower without the share":    {folders{shared}, "b", false, nil, folders{shared}},
		"a new leader with the share":     {folders{shared}, "b", true, []uint64{20}, folders{shared}},
		"a new leader without the share":  {folders{shared}, "b", true, nil, folders{{Node: "b", Shared: true, Newest: 20, MissingSince: 50}}},
	} {
		look := folderLook{node: c.node, leads: c.leads, found: c.found, applied: 50}
		if got := look.update(c.known); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
