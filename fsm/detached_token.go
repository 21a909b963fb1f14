package fsm

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// detachedToken evaluates filters for a token that is not in the forest: a batch token or a used-up
// one. Its uses are not recorded, so it never counts as idle.
type detachedToken struct {
	filter.Token
	parent *forest.Subject // nil for an orphan
	now    token.Instant
}

func (ts *Tokens) detach(rec *token.Record, parent token.Accessor, now token.Instant) *detachedToken {
	t := &detachedToken{Token: filter.Token{Record: rec, LastUsed: now, Owners: ts.identities.owners()}, now: now}
	if ref := ts.forest.FindAccessor(parent); ref != 0 {
		t.parent = new(ts.subject(ref, now))
		t.Ancestors, t.HasAncestor = []token.Accessor{parent}, t.parent.HasAncestor
	}
	return t
}

// matches evaluates a bounded filter.
func (t *detachedToken) matches(f *filter.Filter) bool {
	if t.parent != nil && (f.Uses(filter.Ancestor) || f.Uses(filter.Expires)) {
		if t.TooDeep = t.parent.Depth(filter.DepthLimit) == filter.DepthLimit; !t.TooDeep {
			t.InheritedDeadline = t.parent.End()
		}
	}
	return f.Match(&t.Token, t.now)
}

func (t *detachedToken) lockedBy(l *compiledLock) bool {
	return t.matches(l.selector.Filter) || l.Descendants && t.parent != nil && t.parent.LockedBy(&l.selector)
}
