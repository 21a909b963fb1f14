package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// fullDisks fills all disks from second 20 to 25, and frees them in second 45.
var fullDisks = history.Event{
	Kind: fault.AllDisksFull, Nodes: []int{0, 1, 2}, Cut: []int{0, 1, 2},
	From: 20 * time.Second, Injected: 25 * time.Second, Healing: 45 * time.Second, Healed: 46 * time.Second,
	To: 46 * time.Second,
}

func TestErrorsWhileAllDisksAreFull(t *testing.T) {
	t.Parallel()
	tokens := func() *historyBuilder { // token 2 has a use limit
		return newHistory().create(1, 0, 0, yes, 0, 10).create(2, 0, 5, yes, 0, 10)
	}
	failed := func(kind history.Kind) history.Operation { return history.Operation{Kind: kind, Outcome: not} }
	for name, c := range map[string]struct {
		history *historyBuilder
		broken  bool
	}{
		"a write":                        {tokens().create(3, 0, 0, not, 30000, 30010), false},
		"the use of a limited token":     {tokens().use(2, 0, not, 30000, 30010), false},
		"the use of an unlimited token":  {tokens().use(1, 0, not, 30000, 30010), true},
		"a lookup":                       {tokens().lookup(2, 0, not, 30000, 30010), true},
		"the read of a secret":           {tokens().add(failed(history.ReadSecret), 30000, 30010), true},
		"a lookup while a node restarts": {tokens().lookup(1, 0, not, 24000, 26000), false},
		"a lookup during the healing":    {tokens().lookup(1, 0, not, 45000, 45010), false},
		"a lookup during a restore":      {tokens().add(failed(history.Restore), 29000, 31000).lookup(1, 0, not, 30000, 30010), false},
		"a lookup after a quorum got room": {
			tokens().create(3, 0, 0, yes, 28000, 28010).lookup(1, 0, not, 30000, 30010), false,
		},
		"a lookup before a quorum got room": {
			tokens().lookup(1, 0, not, 30000, 30010).create(3, 0, 0, yes, 32000, 32010), true,
		},
	} {
		h := &c.history.h
		h.Events = []history.Event{fullDisks}
		got := Run(h, FromEvents(h.Events, 3), budget).Violations
		if slices.ContainsFunc(got, func(v Violation) bool { return v.Promise == "P10" }) != c.broken {
			t.Errorf("%s fails: got %v, want a violation of P10: %v", name, got, c.broken)
		}
	}
}

func TestHealthWhileAllDisksAreFull(t *testing.T) {
	t.Parallel()
	refusesReads := func(node int) historyEdit { return failProbes(history.ReadProbe, node, 20, 45) }
	for _, c := range []struct {
		name  string
		edits []historyEdit
		want  string // in a violation; "" for none
	}{
		{"the nodes refuse only writes", nil, ""},
		{"a node refuses reads, and says so", []historyEdit{refusesReads(1), saysUnhealthy(1, 25, 45), noTolerance(30, 46)}, ""},
		{"it calls itself healthy", []historyEdit{refusesReads(1), noTolerance(30, 46)}, "called itself healthy"},
		{"the tolerance counts it", []historyEdit{refusesReads(1), saysUnhealthy(1, 25, 45)}, "tolerance of 1"},
	} {
		h := sickHistory()
		h.Header.Spells, h.Header.Layout = false, history.Layout{Zones: [][]int{{0}, {1}, {2}}, Distant: 3}
		h.Events = []history.Event{fullDisks}
		for at := time.Duration(0); at < 100*time.Second; at += time.Second {
			for node := range 3 {
				h.Probes = append(h.Probes, history.Probe{Kind: history.ReadProbe, Node: node, Invoke: at, Return: at})
			}
		}
		threeVoters := editProbes(0, 100, func(p *history.Probe) { p.Voters = []int{0, 1, 2} })
		for _, edit := range append(c.edits, threeVoters, refuses(0, 20, 45), refuses(1, 20, 45), refuses(2, 20, 45)) {
			edit(h)
		}
		got := (&index{h: h, judged: tally{}}).probeViolations(FromEvents(h.Events, 3))
		found := slices.ContainsFunc(got, func(v Violation) bool { return strings.Contains(v.Text, c.want) })
		if found != (c.want != "") {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}
