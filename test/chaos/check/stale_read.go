package check

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/test/chaos/history"
)

// addStaleUses adds the stale reads that must be linearizable to the token's operations: those of a
// use-limited token, and refusals.
func (t *token) addStaleUses() {
	for _, o := range t.staleUses {
		if t.limit() > 0 || o.Outcome == history.Refused {
			use := *o
			use.Kind = history.Use
			t.ops = append(t.ops, &use)
		}
	}
}

// staleReads checks that a stale read sees every death that was known max_stale_age before the read
// began. The bound needs no tolerance: a node measures the age of its state after the read has
// arrived, from a moment before it asked for that state.
func staleReads(w *World) []Violation {
	var found []Violation
	for n := range w.tokens {
		t, id := &w.tokens[n], history.Token(n)
		for _, o := range t.staleUses {
			if w.countLocalCase(t, o); o.Failed() || t.limit() > 0 {
				continue
			}
			found = append(found, w.missedOwnRevocation(o)...)
			served, overdue := o.Outcome == history.Applied, o.Invoke-w.h.Header.StaleAge > t.dead.at
			switch {
			case overdue:
				w.countOverdueRead(o)
			case served && o.Invoke > t.dead.at:
				w.run.judged.add(caseStaleAllowed, o.Number)
			}
			switch {
			case served && overdue:
				text := fmt.Sprintf("%s, and a stale read that began %s later was served on node %d",
					t.dead.why, o.Invoke-t.dead.at, o.Node)
				found = append(found, Violation{"stale", id, text, proof(t.dead.by, o)})
			case served && o.Invoke > t.expires:
				found = append(found, Violation{
					"P9", id,
					fmt.Sprintf("a stale read was served on node %d past the deadline and the clocks' bound", o.Node),
					proof(t.create, o),
				})
			}
		}
	}
	return found
}

// countOverdueRead counts a stale read that had to be refused.
func (w *World) countOverdueRead(o *history.Operation) {
	w.run.judged.add(caseStaleOverdue, o.Number)
	if w.run.faultDuring(o.Invoke, o.Return,
		func(e *history.Event) bool { return slices.Contains(e.Nodes, int(o.Node)) }) {
		w.run.judged.add(caseStaleAfterFault, o.Number)
	}
}
