package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
)

// A lock with Descendants covers the trees of its matches. A request does not evaluate the filter
// for each ancestor, because a holder chooses their number and size. Instead, PutLock selects the
// trees once, as a revocation does. That set stays correct as long as the lock exists:
//   - The filter reads only fields that never change.
//   - A covered token cannot create children, and a later match is locked from its creation on.
//   - RevokeOrphan refuses a covered token, so no token leaves a covered tree.
//
// The set is therefore derived from the state, and snapshots do not contain it.

// withCoveredTrees returns the lock with the tokens that it covers now.
func (ts *Tokens) withCoveredTrees(l *compiledLock, p *forest.Preselection) *compiledLock {
	if !l.Descendants {
		return l
	}
	// Only a filter of the original dialect can be too expensive, and it covers no descendants.
	trees, _ := ts.selectTrees(ts.forest.LiveView(ts.meta.at), l.selector.Filter, p)
	return &compiledLock{l.Lock, forest.Lock{Filter: l.selector.Filter, Covered: ts.forest.TokenSet(trees)}}
}

// coverDescendants derives the covered tokens of locks that come from a snapshot or another
// machine.
func (ts *Tokens) coverDescendants() {
	ts.locks = slices.Clone(ts.locks)
	for i, l := range ts.locks {
		ts.locks[i] = ts.withCoveredTrees(l, nil)
	}
}

// checkOrphaning returns a refusal and false if a lock covers the descendants of the token.
func (ts *Tokens) checkOrphaning(ref forest.Ref) (r Result, ok bool) {
	for _, l := range ts.locksOf(ref, ts.meta.at) {
		if l.Descendants {
			return refuse(Invalid, refusal.OrphansEscapeLock, l.Name), false
		}
	}
	return r, true
}
