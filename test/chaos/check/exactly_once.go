package check

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/test/chaos/history"
)

// duplicateCreations checks P5 in the audit. The metadata of each live token names the creation
// that made it.
func duplicateCreations(w *World) []Violation {
	a := w.h.Audit
	if a == nil {
		return nil
	}
	var found []Violation
	for _, s := range a.Strangers {
		found = append(found, Violation{"P5", 0, "a live token that nobody asked for: " + s, nil})
	}
	for i := range a.Rows {
		r := &a.Rows[i]
		if int(r.Token) >= len(w.tokens) || w.tokens[r.Token].create == nil {
			found = append(found, Violation{"P5", r.Token, "it is alive, and was never asked for", nil})
			continue
		}
		t := &w.tokens[r.Token]
		switch {
		case len(t.rows) > 1 && t.rows[0] != r:
			found = append(found, Violation{
				"P5", r.Token, "it was made twice: " + t.rows[0].Accessor + " and " + r.Accessor, proof(t.create),
			})
		case t.created() && t.create.Answer.Accessor != r.Accessor:
			found = append(found, Violation{
				"P5", r.Token,
				"it is alive as " + r.Accessor + ", its creator was told " + t.create.Answer.Accessor,
				proof(t.create),
			})
		}
	}
	return found
}

// changedReplays checks P5 in the answers. A creation that is repeated with its Idempotency-Key
// must return the same token.
func changedReplays(w *World) []Violation {
	var found []Violation
	for i := range w.h.Operations {
		o := &w.h.Operations[i]
		if o.Kind != history.Replay || o.Outcome != history.Applied {
			continue
		}
		if t := &w.tokens[o.Token]; t.created() && t.create.Answer.Accessor != o.Answer.Accessor {
			found = append(found, Violation{
				"P5", o.Token, "sent again under its key, it answers another token", proof(t.create, o),
			})
		}
	}
	return found
}

// nodeDifferences checks P8. All nodes must list the same tokens after all faults are healed.
func nodeDifferences(w *World) []Violation {
	if w.h.Audit == nil {
		return nil
	}
	var found []Violation
	first := slices.Sorted(slices.Values(w.h.Audit.Live[0]))
	for n, keys := range w.h.Audit.Live {
		sorted := slices.Sorted(slices.Values(keys))
		if d := countDifferences(first, sorted); d > w.expiringTokens() {
			found = append(found, Violation{
				"P8", 0,
				fmt.Sprintf("nodes 0 and %d list %d and %d tokens, %d differ", n, len(first), len(sorted), d),
				nil,
			})
		}
	}
	return found
}

// expiringTokens returns the number of tokens that may expire while the audit lists the tokens of
// one node after the other.
func (w *World) expiringTokens() int {
	n := 0
	for i := range w.tokens {
		if t := &w.tokens[i]; t.create != nil && t.mayExpire <= w.listed()+w.h.Header.Skew &&
			t.expires >= w.h.Audit.At-w.h.Header.Skew {
			n++
		}
	}
	return n
}

// countDifferences counts the elements that are in only one of two sorted lists.
func countDifferences(a, b []string) int {
	n := 0
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] == b[0]:
			a, b = a[1:], b[1:]
		case a[0] < b[0]:
			a, n = a[1:], n+1
		default:
			b, n = b[1:], n+1
		}
	}
	return n + len(a) + len(b)
}
