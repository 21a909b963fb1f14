package fsm

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// revokeRevivedOwn repeats a holder's request for those of its tokens that its proposer has not seen.
// Any holder can send such requests, so the tokens of others must not make them slow.
func (rw *Rewind) revokeRevivedOwn(c *RevokeOwn) {
	s := c.Selection
	if len(rw.revived) == 0 || s == nil || rw.step.Undone {
		return
	}
	past, history := &rw.past.tokens, &rw.history.tokens
	// A login since the moment has no counterpart in the copy, but its entity has.
	entities := history.ownershipOf(history.forest.Find(c.Caller.Token), c.Entity).Entities
	owned := past.forest.NewOwnership(past.findLive(Target{Token: c.Caller.Token}), entities, math.MaxInt)
	if s.Filter != "" {
		rw.endTrees(LaterRevocation, "own tokens", rw.matchRevivedOwn(owned, s)...)
	} else if ref, _ := rw.findPast(s.Target); ref != owned.Holder && owned.Includes(ref) {
		rw.revokeRevivedToken(&RevokeToken{Caller: c.Caller, Target: s.Target})
	}
}

// matchRevivedOwn returns the revived tokens of a holder that its filter selects, with the entities of the history.
func (rw *Rewind) matchRevivedOwn(owned *forest.Ownership, s *OwnSelection) (refs []forest.Ref) {
	f, err := rw.history.FilterDialect().Parse(s.Filter)
	if err != nil {
		return nil
	}
	ts, now := &rw.past.tokens, rw.past.meta.at
	trees, trackedSince := map[token.Accessor]*forest.Ownership{}, ts.environment(now).TrackedSince
	members, complete := ts.walkOwn(owned, s.Below, now)
	if !complete { // a scan of all tokens is faster than a longer walk
		below := ts.forest.NewOwnership(ts.forest.FindAccessor(s.Below), nil, math.MaxInt)
		return slices.DeleteFunc(rw.matchRevived(s.Filter, rw.history.FilterDialect()), func(ref forest.Ref) bool {
			return ref == owned.Holder || !owned.Includes(ref) || s.Below != "" && !below.Includes(ref)
		})
	}
	for _, m := range members {
		ref := ts.forest.Find(m.Hash)
		if !rw.isRevived(ref) || ref == owned.Holder {
			continue
		}
		parent := ts.forest.Parent(ref)
		subject := filter.Token{
			Record: new(ts.forest.Record(ref)), InheritedDeadline: m.End, LastUsed: m.LastUsed,
			TrackedSince: trackedSince, Owners: rw.history.Owners(),
			Locked: f.Uses(filter.Locked) && len(ts.Status(m.Hash, now).Locks) > 0,
			HasAncestor: func(a token.Accessor) bool {
				if trees[a] == nil {
					trees[a] = ts.forest.NewOwnership(ts.forest.FindAccessor(a), nil, math.MaxInt)
				}
				return trees[a].Includes(parent)
			},
		}
		if parent != 0 {
			subject.Ancestors = []token.Accessor{rw.accessorOf(parent)}
		}
		if f.Match(&subject, now) {
			refs = append(refs, ref)
		}
	}
	return refs
}
