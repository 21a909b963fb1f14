package check

import (
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// index holds the facts about a run that no restore changes.
type index struct {
	h *history.History
	// parents has the parent of each token, by number: 0 for the root of a tree.
	parents   []history.Token
	creations []*history.Operation // of each token, by number; nil for the root token
	restores  []*restore           // in their order
	locks     lockTable
	// sealRotations are the acknowledged rotations of the seal key.
	sealRotations []*history.Operation
	// clockSteps are the faults that shift the clocks of a majority.
	clockSteps []history.Event
	judged     tally
}

func newIndex(h *history.History) *index {
	most := history.Token(0)
	for i := range h.Operations {
		most = max(most, h.Operations[i].Token)
	}
	x := &index{h: h, parents: make([]history.Token, most+1), restores: findRestores(h), judged: tally{}}
	x.creations = make([]*history.Operation, most+1)
	for i := range h.Operations {
		switch o := &h.Operations[i]; {
		case o.Kind == history.Create:
			x.creations[o.Token] = o
			if !o.Request.Orphan {
				x.parents[o.Token] = o.By
			}
		case o.Kind == history.RotateSealKey && o.Outcome == history.Applied:
			x.sealRotations = append(x.sealRotations, o)
		}
	}
	for _, e := range h.Events {
		if e.Shift != 0 {
			x.clockSteps = append(x.clockSteps, e)
		}
	}
	x.locks = newLockTable(h, x.restores)
	return x
}

// root returns the root of the token's tree.
func (x *index) root(t history.Token) history.Token {
	for x.parents[t] != 0 {
		t = x.parents[t]
	}
	return t
}

// faultDuring reports whether a fault that satisfies match overlaps an interval.
func (x *index) faultDuring(from, to time.Duration, match func(*history.Event) bool) bool {
	for i := range x.h.Events {
		if e := &x.h.Events[i]; e.From <= to && e.To >= from && match(e) {
			return true
		}
	}
	return false
}
