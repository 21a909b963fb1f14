package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

func TestVotersInZones(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		cut       []int // the nodes that may fail while node 0 is dead, from second 10 to 50
		at        time.Duration
		voters    []int
		tolerance int
		want      string // in a violation; "" for none
	}{
		{"the spare has taken over", []int{0}, 40, []int{1, 2, 3}, 1, ""},
		{"the spare has time", []int{0}, 16, []int{0, 1, 2}, 0, ""},
		{"the spare is late", []int{0}, 31, []int{0, 1, 2}, 0, "had been dead"},
		{"the vote has left the zone", []int{0}, 40, []int{1, 2, 4}, 1, "had been dead"},
		{"the spare is cut off", []int{0, 3}, 40, []int{0, 1, 2}, 0, ""},
		{"a spare counts for the tolerance", []int{0, 3}, 40, []int{0, 1, 2}, 1, "only 2 of 3 voters"},
		{"the distant node votes", []int{0}, 5, []int{0, 1, 6}, 1, "with the non-voter"},
	} {
		h := &history.History{
			Header: history.Header{Nodes: make([]string, 7), Layout: fault.Regions()},
			Events: []history.Event{{
				Kind: fault.LoseVoters, Nodes: []int{0}, Cut: c.cut,
				From: 10 * time.Second, Injected: 10 * time.Second, Healed: 50 * time.Second, To: 50 * time.Second,
			}},
		}
		for at := time.Duration(0); at < 60*time.Second; at += history.ProbeInterval {
			for node := range 7 {
				h.Probes = append(h.Probes, history.Probe{Kind: history.ServiceProbe, Node: node, Invoke: at, Return: at})
			}
		}
		refuses(0, 10, 50)(h)
		h.Probes = append(h.Probes, history.Probe{
			Kind: history.ToleranceProbe, Node: 1, Invoke: c.at * time.Second, Return: c.at * time.Second,
			Voters: c.voters, Tolerance: c.tolerance,
		})
		got := (&index{h: h, judged: tally{}}).probeViolations(FromEvents(h.Events, 7))
		found := slices.ContainsFunc(got, func(v Violation) bool { return strings.Contains(v.Text, c.want) })
		if found != (c.want != "") {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}

func TestTimeForATakeover(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		elections []time.Duration // the seconds from which a new leader reports; node 0 dies in second 10
		takeover  time.Duration
		edits     []historyEdit
		late      bool
	}{
		{"3 s after the threshold", nil, 16, nil, false},
		{"5 s after the threshold", nil, 18, nil, true},
		{"a new leader counts from its election", []time.Duration{12}, 18, nil, false},
		{"the new leader is late", []time.Duration{12}, 20, nil, true},
		{"a second election", []time.Duration{12, 17}, 24, nil, false},
		{"elections without end", []time.Duration{12, 17, 22}, 26, nil, true},
		{"a further fault", nil, 24, []historyEdit{cutOff(4, 10, 40)}, false},
		{"late despite a further fault", nil, 26, []historyEdit{cutOff(4, 10, 40)}, true},
		{"a long restore holds the configuration", nil, 23, []historyEdit{restoreAttempt(12, 22)}, false},
	} {
		h := &history.History{
			Header: history.Header{Nodes: make([]string, 7), Layout: fault.Regions()},
			Events: []history.Event{{
				Kind: fault.LoseVoters, Nodes: []int{0}, Cut: []int{0},
				From: 9 * time.Second, Injected: 10 * time.Second, Healed: 50 * time.Second, To: 50 * time.Second,
			}},
		}
		term, voters := uint64(1), []int{0, 1, 2}
		for second := range time.Duration(40) {
			if slices.Contains(c.elections, second) {
				term++
			}
			if second == c.takeover {
				voters = []int{1, 2, 3}
			}
			at := second * time.Second
			h.Probes = append(h.Probes,
				history.Probe{Kind: history.ToleranceProbe, Node: 1, Invoke: at, Return: at, Voters: voters, Term: term})
		}
		for _, edit := range c.edits {
			edit(h)
		}
		if got := (&index{h: h, judged: tally{}}).probeViolations(FromEvents(h.Events, 7)); (len(got) > 0) != c.late {
			t.Errorf("%s: got %v, want a late takeover: %v", c.name, got, c.late)
		}
	}
}

func TestDistantNodeHasItsOwnSpeed(t *testing.T) {
	t.Parallel()
	for latency, want := range map[time.Duration]int{240 * time.Millisecond: 0, 720 * time.Millisecond: 1} {
		h := sickHistory()
		h.Header.Layout = history.Layout{Zones: [][]int{{0}, {1}}, Distant: distant}
		noTolerance(0, 100)(h)
		servesIn(240*time.Millisecond, distant, 0, 100)(h)
		servesIn(latency, distant, 10, 90)(h)
		if got := (&index{h: h, judged: tally{}}).probeViolations(FromEvents(h.Events, 3)); len(got) != want {
			t.Errorf("with %s in the spell: got %v, want %d violations", latency, got, want)
		}
	}
}

func TestDistantNodeIsHealthyInARestore(t *testing.T) {
	t.Parallel()
	cut := func(from time.Duration) historyEdit { return cutOff(distant, from, 50) }
	for _, c := range []struct {
		name     string
		edits    []historyEdit // the node serves nothing from second 20 to 50
		reportAt time.Duration
		lies     bool
	}{
		{"a cut follows a restore", []historyEdit{restoreAttempt(20, 23), cut(23)}, 32, false},
		{"that cut is reported late", []historyEdit{restoreAttempt(20, 24), cut(23)}, 34, true},
		{"the cut precedes the restore", []historyEdit{cut(20), restoreAttempt(22, 25)}, 32, true},
		{"the restore has ended long before the cut", []historyEdit{restoreAttempt(20, 23), cut(28)}, 32, true},
		{"no cut follows the restore", []historyEdit{restoreAttempt(20, 23)}, 32, true},
		{"no restore precedes the cut", []historyEdit{cut(23)}, 32, true},
	} {
		h := sickHistory()
		h.Header.Layout = history.Layout{Zones: [][]int{{0}, {1}}, Distant: distant}
		for _, edit := range append(c.edits, noTolerance(0, 100), refuses(distant, 20, 50), saysUnhealthy(distant, c.reportAt, 50)) {
			edit(h)
		}
		got := (&index{h: h, judged: tally{}}).probeViolations(FromEvents(h.Events, 3))
		lies := slices.ContainsFunc(got, func(v Violation) bool { return strings.Contains(v.Text, "called itself healthy") })
		if lies != c.lies || (!c.lies && len(got) > 0) {
			t.Errorf("%s: got %v, want a false claim of health: %v", c.name, got, c.lies)
		}
	}
}
