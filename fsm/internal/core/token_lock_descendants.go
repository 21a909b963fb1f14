package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// A lock with Descendants covers the trees of its matches. A request does not evaluate the filter
// for each ancestor, because a holder chooses their number and size. Instead, PutLock selects the
// trees once, as a revocation does. That set stays correct as long as the lock exists:
//   - The filter reads only fields that never change, but for the metadata of a key that joins a
//     customer. CoverChangedTree and RejoinKeys follow that change.
//   - A later match is locked from its creation on.
//   - InsertToken and AttachTree add each token that arrives below a locked one. A locked token cannot
//     create children, but an undo can bring them back, and another person can approve its request.
//   - RevokeOrphan refuses a covered token, so no token leaves a covered tree.
//
// The set is therefore derived from the state, and snapshots do not contain it.

// withCoveredTrees returns the lock with the tokens that it covers now.
func (ts *Tokens) withCoveredTrees(l *CompiledLock, p *forest.Preselection) *CompiledLock {
	if !l.Descendants {
		return l
	}
	// Only a filter of the original dialect can be too expensive, and it covers no descendants.
	trees, _ := ts.SelectTrees(ts.Forest.LiveView(ts.Meta.At), l.Selector.Filter, p)
	return &CompiledLock{l.Lock, forest.Lock{Filter: l.Selector.Filter, Covered: ts.Forest.TokenSet(trees)}}
}

// inheritCover makes each lock of descendants cover r exactly if it suspends the parent of r. A token
// that matches the filter itself needs no cover.
func (ts *Tokens) inheritCover(r forest.Ref) {
	now, parent := ts.Meta.At, ts.Forest.Parent(r)
	for i, l := range ts.FilterLocks {
		if !l.Descendants || l.expired(now) {
			continue
		}
		t := ts.Forest.Token(r)
		covered := parent != 0 && new(ts.subject(parent, now)).LockedBy(&l.Selector)
		if covered != l.Selector.Covers(t) {
			ts.FilterLocks = slices.Clone(ts.FilterLocks)
			ts.FilterLocks[i] = &CompiledLock{l.Lock, l.Selector.ToggleCover(t)}
		}
	}
}

// joinCoverVersion is the cluster version from which the covered tokens follow a key that joins a customer.
// Raising the version derives them anew, because they may differ between replicas until then.
const joinCoverVersion = 10

// CoverChangedTree updates the covered tokens after the metadata has changed in a tree, which lists parents
// before their children.
func (ts *Tokens) CoverChangedTree(tree []forest.Ref) {
	if !ts.Meta.Supports(joinCoverVersion) {
		return
	}
	for _, r := range tree {
		ts.inheritCover(r)
	}
}

// ReturnTo implements Dated. It derives the covered tokens again, because a date in a filter may
// stand for another instant in the new era. Otherwise this replica would lock other tokens than a
// replica that derives them from a snapshot.
func (ts *Tokens) ReturnTo(token.Date) { ts.coverDescendants() }

// coverDescendants derives the covered tokens of locks that come from a snapshot or another
// machine.
func (ts *Tokens) coverDescendants() {
	ts.FilterLocks = slices.Clone(ts.FilterLocks)
	for i, l := range ts.FilterLocks {
		ts.FilterLocks[i] = ts.withCoveredTrees(l, nil)
	}
}

// lockEscapeVersion is the cluster version that closes these ways out of a lock: a key joins a
// customer, a token loses the ancestor that a lock names, an entity or a group loses its name, and the
// write of a batch token races with a hold of its parent.
const lockEscapeVersion = 11

// CheckNewMetadata returns a refusal and false if the token matches a lock that it would no longer
// match with the metadata of changed.
func (ts *Tokens) CheckNewMetadata(ref forest.Ref, changed *token.Record) (r Result, ok bool) {
	if !ts.Meta.Supports(lockEscapeVersion) || len(ts.FilterLocks) == 0 {
		return r, true
	}
	var parent token.Accessor
	if p := ts.Forest.Parent(ref); p != 0 {
		parent = ts.Forest.Record(p).Accessor
	}
	now := ts.Meta.At
	before, after := ts.subject(ref, now), ts.Detach(changed, parent, now)
	after.LastUsed, after.TrackedSince = ts.Forest.Token(ref).LastUsed(), ts.trackedSince
	for _, l := range ts.FilterLocks {
		f := l.Selector.Filter
		readsMetadata := f.Uses(filter.MetaValue) || f.Uses(filter.MetaKeys)
		if readsMetadata && before.Matches(f) && !after.Matches(f) {
			return Refuse(Invalid, refusal.JoinEscapesLock, l.Name, string(changed.Accessor)), false
		}
	}
	return r, true
}

// CheckOrphaning returns a refusal and false if a lock covers the descendants of the token.
func (ts *Tokens) CheckOrphaning(ref forest.Ref) (r Result, ok bool) {
	for _, l := range ts.plainLocksOf(ref, ts.Meta.At) {
		if l.Descendants {
			return Refuse(Invalid, refusal.OrphansEscapeLock, l.Name), false
		}
	}
	if !ts.Meta.Supports(lockEscapeVersion) {
		return r, true
	}
	for _, l := range ts.FilterLocks {
		if ts.selectsChildrenByDescent(l.Selector.Filter, ref) {
			return Refuse(Invalid, refusal.OrphansEscapeLock, l.Name), false
		}
	}
	return r, true
}

// selectsChildrenByDescent reports whether f names a parent or an ancestor that the children of the
// token would lose as orphans.
func (ts *Tokens) selectsChildrenByDescent(f *filter.Filter, ref forest.Ref) bool {
	return slices.ContainsFunc(f.Conditions(), func(c *filter.Condition) bool {
		if (c.Field != filter.Parent && c.Field != filter.Ancestor) || c.Value == "" || f.Negates(c) {
			return false
		}
		named := token.Accessor(c.Value)
		if ts.Forest.FindAccessor(named) == ref {
			return true
		}
		return c.Field == filter.Ancestor && new(ts.subject(ref, ts.Meta.At)).HasAncestor(named)
	})
}
