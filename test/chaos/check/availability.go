package check

import (
	"slices"
	"sort"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// intervals are the times in which errors of a node are excused, in order and without overlap.
type intervals []interval

type interval struct{ from, to time.Duration }

// downtimes holds the excused intervals of each node. It implements Availability.
type downtimes []intervals

// FromEvents derives the availability of n nodes from the faults of a run. Errors of a node are
// excused while an event cuts it off, and for 500 ms afterwards, because clients may notice a
// broken request late.
func FromEvents(events []history.Event, n int) Availability {
	const after = 500 * time.Millisecond
	all := make(downtimes, n)
	for _, e := range events {
		for _, node := range e.Cut {
			all[node] = append(all[node], interval{e.From, e.To + after})
		}
	}
	for i, s := range all {
		sort.Slice(s, func(i, j int) bool { return s[i].from < s[j].from })
		merged := s[:0]
		for _, x := range s {
			if last := len(merged) - 1; last >= 0 && x.from <= merged[last].to {
				merged[last].to = max(merged[last].to, x.to)
			} else {
				merged = append(merged, x)
			}
		}
		all[i] = merged
	}
	return all
}

// outsideRestores returns the availability of a node 0 that is cut off during each attempt at a
// restore, but at most for the time limit before its end.
func outsideRestores(h *history.History, limit time.Duration) Availability {
	var events []history.Event
	for i := range h.Operations {
		if o := &h.Operations[i]; o.Kind == history.Restore {
			events = append(events, history.Event{Cut: []int{0}, From: max(o.Invoke, o.Return-limit), To: o.Return})
		}
	}
	return FromEvents(events, 1)
}

// countRefusingPorts counts the requests that had to find another leader because the cluster port of
// the present one refused connections. P10 judges them.
func (x *index) countRefusingPorts() {
	for _, e := range x.h.Events {
		if e.Kind != fault.RefuseIn || !e.Leader {
			continue
		}
		for i := range x.h.Operations {
			o := &x.h.Operations[i]
			if e.From < o.Invoke && o.Return < e.To && !o.Failed() && !slices.Contains(e.Cut, int(o.Node)) {
				x.judged.add(caseLeaderRefuses, o.Number)
			}
		}
	}
}

// Available implements Availability.
func (o downtimes) Available(node int, from, to time.Duration) bool {
	s := o[node]
	i := sort.Search(len(s), func(i int) bool { return s[i].to >= from })
	return i == len(s) || s[i].from > to
}
