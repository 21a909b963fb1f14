package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// sickHistory returns 100 seconds in which three nodes serve within 5 ms, call themselves healthy and
// report a failure tolerance of 1. Node 0 is sick from second 10 to 90.
func sickHistory() *history.History {
	h := &newHistory().h
	h.Header.Spells = true
	h.Events = []history.Event{
		{Kind: fault.Sync250ms, Spell: true, Nodes: []int{0}, Cut: []int{0}, From: 10 * time.Second, To: 90 * time.Second},
	}
	for at := time.Duration(0); at < 100*time.Second; at += history.ProbeInterval {
		for node := range 3 {
			for _, kind := range []history.ProbeKind{history.ServiceProbe, history.HealthProbe, history.ToleranceProbe} {
				h.Probes = append(h.Probes, history.Probe{Kind: kind, Node: node, Invoke: at, Return: at + 5*time.Millisecond, Tolerance: 1})
			}
		}
	}
	return h
}

// historyEdit changes a sickHistory. The times of the following functions are in seconds.
type historyEdit func(*history.History)

func editProbes(from, to time.Duration, edit func(*history.Probe)) historyEdit {
	return func(h *history.History) {
		for i := range h.Probes {
			if p := &h.Probes[i]; from*time.Second <= p.Invoke && p.Invoke < to*time.Second {
				edit(p)
			}
		}
	}
}

func failProbes(kind history.ProbeKind, node int, from, to time.Duration) historyEdit {
	return editProbes(from, to, func(p *history.Probe) {
		if p.Kind == kind && p.Node == node {
			p.Failure = "refused"
		}
	})
}

func refuses(node int, from, to time.Duration) historyEdit {
	return failProbes(history.ServiceProbe, node, from, to)
}

func saysUnhealthy(node int, from, to time.Duration) historyEdit {
	return failProbes(history.HealthProbe, node, from, to)
}

func servesIn(latency time.Duration, node int, from, to time.Duration) historyEdit {
	return editProbes(from, to, func(p *history.Probe) {
		if p.Kind == history.ServiceProbe && p.Node == node {
			p.Return = p.Invoke + latency
		}
	})
}

func allAnswerIn(latency, from, to time.Duration) historyEdit {
	return editProbes(from, to, func(p *history.Probe) { p.Return = p.Invoke + latency })
}

// serves adds successful operations of clients at node 0.
func serves(at time.Duration, kinds ...history.Kind) historyEdit {
	return func(h *history.History) {
		for _, kind := range kinds {
			h.Operations = append(h.Operations, history.Operation{
				Kind: kind, Outcome: history.Applied, Invoke: at * time.Second, Return: at * time.Second,
			})
		}
	}
}

func noTolerance(from, to time.Duration) historyEdit {
	return editProbes(from, to, func(p *history.Probe) { p.Tolerance = 0 })
}

func noProbes(from, to time.Duration) historyEdit {
	return editProbes(from, to, func(p *history.Probe) { p.Kind = "" })
}

// killNode1 kills node 1 from second 30 to 60, and lets the run wait for it until second 85. With a patience,
// node 2 has a majority together with the sick node.
func killNode1(patience time.Duration) historyEdit {
	e := history.Event{
		Kind: fault.Kill, Nodes: []int{1}, Cut: []int{0, 1, 2}, Patience: patience * time.Second,
		From: 30 * time.Second, Healed: 60 * time.Second, To: 85 * time.Second,
	}
	if patience > 0 {
		e.Slow = []int{2}
	}
	return func(h *history.History) {
		h.Events = append(h.Events, e)
		noTolerance(30, 85)(h)
	}
}

func cutOff(node int, from, to time.Duration) historyEdit {
	return func(h *history.History) {
		h.Events = append(h.Events, history.Event{
			Kind: fault.Partition, Nodes: []int{node}, Cut: []int{node}, From: from * time.Second, To: to * time.Second,
		})
	}
}

// killLeader kills node 1 as the leader. Unlike in killNode1, no other node may fail requests.
func killLeader(from, to time.Duration) historyEdit {
	return func(h *history.History) {
		cutOff(1, from, to)(h)
		e := &h.Events[len(h.Events)-1]
		e.Kind, e.Leader = fault.Kill, true
	}
}

// takesReportBack lets node 0 serve nothing in its spell, and call itself healthy from second 40 to 45.
func takesReportBack(h *history.History) {
	for _, edit := range []historyEdit{
		refuses(0, 10, 90), saysUnhealthy(0, 19, 40), saysUnhealthy(0, 45, 90), noTolerance(24, 90),
	} {
		edit(h)
	}
}

func syncsOf2s(h *history.History) { h.Events[0].Kind = fault.Sync2s }

func cutLink(h *history.History) {
	e := &h.Events[0]
	e.Kind, e.Nodes, e.Cut = fault.CutLink, []int{0, 1}, []int{0, 1}
}

func restoreAttempt(from, to time.Duration) historyEdit {
	return func(h *history.History) {
		h.Operations = append(h.Operations, history.Operation{Kind: history.Restore, Outcome: history.Applied, Invoke: from * time.Second, Return: to * time.Second})
	}
}

func TestLivenessAndHealth(t *testing.T) {
	t.Parallel()
	const (
		late    = "healthy majority served nothing"
		slow    = "had a median"
		stopped = "can talk and write served nothing"
		lies    = "called itself healthy"
		ms      = time.Millisecond
	)
	for _, c := range []struct {
		name  string
		edits []historyEdit
		want  string // in a violation; "" for none
	}{
		{"all serve", nil, ""},
		{"a hand-over of 4 s", []historyEdit{refuses(1, 10, 14)}, ""},
		{"a hand-over of 6 s", []historyEdit{refuses(1, 10, 16)}, late},
		{"answers after 6 s", []historyEdit{servesIn(6000*ms, 1, 20, 30)}, late},
		{"a stall around a restore", []historyEdit{refuses(1, 1, 7), restoreAttempt(3, 5)}, ""},
		{"a restore that hangs excuses nothing", []historyEdit{refuses(1, 20, 27), restoreAttempt(15, 45)}, late},
		{"an idle phase", []historyEdit{refuses(1, 29, 30), noProbes(30, 55)}, ""},

		{"the sick node is slow", []historyEdit{servesIn(900*ms, 0, 10, 90)}, ""},
		{"a healthy node is slow for 5 s", []historyEdit{servesIn(250*ms, 1, 10, 15)}, ""},
		{"a healthy node is slow for 8 s", []historyEdit{servesIn(250*ms, 1, 10, 18)}, slow},
		{"a delay that moves no leader", []historyEdit{servesIn(44*ms, 1, 10, 90)}, ""},
		{"a delay that moves a leader", []historyEdit{servesIn(45*ms, 1, 10, 90)}, slow},
		{"a slow machine", []historyEdit{servesIn(99*ms, 1, 0, 100), servesIn(99*ms, 2, 0, 100), servesIn(250*ms, 1, 10, 90)}, ""},
		{"a machine that is busy for a while", []historyEdit{allAnswerIn(15*ms, 20, 40), servesIn(54*ms, 1, 20, 40)}, ""},
		{"a slow leader on a busy machine", []historyEdit{allAnswerIn(25*ms, 20, 40), servesIn(55*ms, 1, 20, 40)}, slow},
		{"a restore through the sick node", []historyEdit{servesIn(900*ms, 1, 20, 23), restoreAttempt(20, 30)}, ""},
		{"quick refusals are not fast", []historyEdit{refuses(1, 15, 19)}, slow},

		{"an election of 14 s with the sick node", []historyEdit{killNode1(15), refuses(2, 30, 44)}, ""},
		{"an election of 16 s with the sick node", []historyEdit{killNode1(15), refuses(2, 30, 46)}, stopped},
		{"16 syncs for a failover", []historyEdit{syncsOf2s, killNode1(30), restoreAttempt(5, 6), refuses(2, 30, 62)}, stopped},
		{"26 syncs with a restore", []historyEdit{syncsOf2s, killNode1(30), restoreAttempt(40, 41), refuses(2, 30, 82)}, ""},
		{"28 syncs with a restore", []historyEdit{syncsOf2s, killNode1(30), restoreAttempt(40, 41), refuses(2, 30, 86)}, stopped},
		{"a slow majority is healthy", []historyEdit{killNode1(30), servesIn(20000*ms, 2, 30, 60)}, ""},
		{"no majority", []historyEdit{killNode1(0), refuses(2, 30, 70), saysUnhealthy(2, 35, 70)}, ""},
		{"no majority, and no word of it", []historyEdit{killNode1(0), refuses(2, 30, 60)}, lies},
		{"no recovery after the healing", []historyEdit{killNode1(0), refuses(2, 30, 80), saysUnhealthy(2, 35, 80)}, stopped},
		{"one end of a cut link refuses", []historyEdit{cutLink, refuses(0, 20, 30)}, ""},
		{"both ends refuse", []historyEdit{cutLink, refuses(0, 20, 30), refuses(1, 20, 30)}, "other end"},

		{"the sick node reports in time", []historyEdit{refuses(0, 10, 90), saysUnhealthy(0, 19, 90), noTolerance(24, 90)}, ""},
		{"the sick node reports late", []historyEdit{refuses(0, 10, 90), saysUnhealthy(0, 21, 90), noTolerance(24, 90)}, lies},
		{"the sick node takes its report back", []historyEdit{refuses(0, 10, 90), saysUnhealthy(0, 19, 40), saysUnhealthy(0, 45, 90), noTolerance(24, 90)}, lies},
		{"a new fault follows a recovery", []historyEdit{refuses(0, 10, 90), saysUnhealthy(0, 19, 40), cutOff(0, 40, 60), saysUnhealthy(0, 45, 90), noTolerance(24, 90)}, ""},
		{"the new fault is reported late", []historyEdit{refuses(0, 10, 90), saysUnhealthy(0, 19, 40), cutOff(0, 40, 60), saysUnhealthy(0, 51, 90), noTolerance(24, 90)}, lies},
		{"a new fault excuses no silence", []historyEdit{refuses(0, 10, 90), cutOff(0, 15, 60), saysUnhealthy(0, 23, 90), noTolerance(24, 90)}, lies},
		{"a new fault follows a recovery by 2 s", []historyEdit{takesReportBack, cutOff(0, 42, 60)}, ""},
		{"the leader dies after a recovery", []historyEdit{takesReportBack, killLeader(41, 60)}, ""},
		{"a restore follows a recovery", []historyEdit{takesReportBack, restoreAttempt(41, 43)}, ""},
		{"the new fault hits another node", []historyEdit{takesReportBack, cutOff(1, 41, 60)}, lies},
		{"the new fault precedes the recovery", []historyEdit{takesReportBack, cutOff(0, 36, 60)}, lies},
		{"the new fault comes too late", []historyEdit{takesReportBack, cutOff(0, 47, 60)}, lies},
		{"a restore precedes the recovery", []historyEdit{takesReportBack, restoreAttempt(35, 37)}, lies},
		{"clients were served just before a fault", []historyEdit{refuses(0, 10, 90), serves(20, history.Lookup), cutOff(0, 21, 60), saysUnhealthy(0, 19, 90), noTolerance(34, 90)}, ""},
		{"clients were served just before a restore", []historyEdit{refuses(0, 10, 90), serves(20, history.Lookup), restoreAttempt(21, 22), saysUnhealthy(0, 19, 90), noTolerance(34, 90)}, ""},
		{"reads were served, and nothing held up the probes", []historyEdit{refuses(0, 10, 90), serves(20, history.Lookup), saysUnhealthy(0, 19, 90), noTolerance(34, 90)}, "tolerance of 1"},
		{"they were served too long ago", []historyEdit{refuses(0, 10, 90), serves(20, history.Lookup), cutOff(0, 21, 60), saysUnhealthy(0, 19, 90), noTolerance(36, 90)}, "tolerance of 1"},
		{"only writes and stale reads were served", []historyEdit{refuses(0, 10, 90), serves(20, history.Create, history.StaleUse), cutOff(0, 21, 60), saysUnhealthy(0, 19, 90), noTolerance(34, 90)}, "tolerance of 1"},
		{"the tolerance falls late", []historyEdit{refuses(0, 10, 90), saysUnhealthy(0, 19, 90), noTolerance(26, 90)}, "tolerance of 1"},
		{"a false alarm", []historyEdit{saysUnhealthy(1, 40, 41)}, "did not call itself healthy"},

		{"no probes", []historyEdit{noProbes(0, 100)}, "no case"},
		{"no normal speed", []historyEdit{noProbes(0, 10), noProbes(90, 100)}, "no case"},
		{"no spell", []historyEdit{func(h *history.History) { h.Events = nil }}, "no case"},
	} {
		h := sickHistory()
		for _, edit := range c.edits {
			edit(h)
		}
		got := (&index{h: h, judged: tally{}}).probeViolations(FromEvents(h.Events, 3))
		found := slices.ContainsFunc(got, func(v Violation) bool { return strings.Contains(v.Text, c.want) })
		if found != (c.want != "") {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}

func TestLongViolationCountsOnce(t *testing.T) {
	t.Parallel()
	h := sickHistory()
	servesIn(time.Second, 1, 10, 90)(h)
	if got, want := Run(h, FromEvents(h.Events, 3), budget).Count(), "P20 1 times"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
