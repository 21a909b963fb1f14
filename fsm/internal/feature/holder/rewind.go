package holder

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// rewind repeats the revocations of holders in a restore to a moment.
type rewind struct{ restore.Part }

// revokeRevivedOwn repeats a holder's request for those of its tokens that its proposer has not seen.
// Any holder can send such requests, so the tokens of others must not make them slow.
func (rw *rewind) revokeRevivedOwn(c *RevokeOwn) {
	s := c.Selection
	if len(rw.Revived) == 0 || s == nil || rw.Step.Undone {
		return
	}
	past, history := &rw.Past.Tokens, &rw.History.Tokens
	// A login since the moment has no counterpart in the copy, but its entity has.
	entities := history.OwnershipOf(history.Forest.Find(c.Caller.Token), c.Entity).Entities
	owned := past.Forest.NewOwnership(past.FindLive(core.Target{Token: c.Caller.Token}), entities, math.MaxInt)
	if s.Filter != "" {
		rw.EndTrees(restore.LaterRevocation, "own tokens", rw.matchRevivedOwn(owned, s)...)
	} else if ref, _ := rw.FindPast(s.Target); ref != owned.Holder && owned.Includes(ref) {
		rw.RevokeRevivedToken(&core.RevokeToken{Caller: c.Caller, Target: s.Target})
	}
}

// keepBatchRevocation ends the batch tokens that a holder's filter has ended in the history.
func (rw *rewind) keepBatchRevocation(c *RevokeOwn) {
	if c.Selection == nil || c.Selection.Filter == "" {
		return
	}
	history := &rw.History.Tokens
	owned := history.OwnershipOf(history.Forest.Find(c.Caller.Token), c.Entity)
	for _, r := range rw.History.JustRevokedOwnFilters(owned, c.Selection.Filter) {
		if rw.Record(restore.LaterRevocation, "own tokens"); !rw.Step.Undone {
			rw.Past.KeepRevokedFilter(r)
		}
	}
}

// matchRevivedOwn returns the revived tokens of a holder that its filter selects, with the entities of the history.
func (rw *rewind) matchRevivedOwn(owned *forest.Ownership, s *OwnSelection) (refs []forest.Ref) {
	f, err := rw.History.FilterDialect().Parse(s.Filter)
	if err != nil {
		return nil
	}
	ts, now := &rw.Past.Tokens, rw.Past.Meta.At
	trees, trackedSince := map[token.Accessor]*forest.Ownership{}, ts.Environment(now).TrackedSince
	members, complete := ts.WalkOwn(owned, s.Below, now)
	if !complete { // a scan of all tokens is faster than a longer walk
		below := ts.Forest.NewOwnership(ts.Forest.FindAccessor(s.Below), nil, math.MaxInt)
		return slices.DeleteFunc(rw.MatchRevived(s.Filter, rw.History.FilterDialect()), func(ref forest.Ref) bool {
			return ref == owned.Holder || !owned.Includes(ref) || s.Below != "" && !below.Includes(ref)
		})
	}
	for _, m := range members {
		ref := ts.Forest.Find(m.Hash)
		if !rw.IsRevived(ref) || ref == owned.Holder {
			continue
		}
		parent := ts.Forest.Parent(ref)
		subject := filter.Token{
			Record: new(ts.Forest.Record(ref)), InheritedDeadline: m.End, LastUsed: m.LastUsed,
			TrackedSince: trackedSince, Owners: rw.History.Owners(), Calendar: rw.History.Calendar(),
			Namespaces: rw.Past.Namespaces.Table,
			Locked:     f.Uses(filter.Locked) && len(ts.Status(m.Hash, now).Locks) > 0,
			HasAncestor: func(a token.Accessor) bool {
				if trees[a] == nil {
					trees[a] = ts.Forest.NewOwnership(ts.Forest.FindAccessor(a), nil, math.MaxInt)
				}
				return trees[a].Includes(parent)
			},
		}
		if parent != 0 {
			subject.Ancestors = []token.Accessor{rw.AccessorOf(parent)}
		}
		if f.Match(&subject, now) {
			refs = append(refs, ref)
		}
	}
	return refs
}
