package core

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// A RevokedFilter finds its batch tokens through their present ancestors. The functions in this file keep
// these tokens revoked when the ancestors change: by a RevokeOrphan, and by an undo.

// RevokeOrphan revokes a token without its children. Call CheckOrphaning first.
//
// The entries that reach batch tokens through the token or its ancestors are copied to one list, which the
// orphans find through their origin. The cost therefore does not depend on the number of children.
func (ts *Tokens) RevokeOrphan(ref forest.Ref) {
	table := &ts.machine.RevokedPaths.filters
	if ordered.Len(table.byTeam) > 0 || ordered.Len(table.byHolder) > 0 {
		for _, r := range ts.filtersForOrphans(ref) {
			table.add(r)
		}
	}
	ts.Forest.RevokeOrphan(ref)
}

func (ts *Tokens) filtersForOrphans(ref forest.Ref) (copies []*RevokedFilter) {
	t, s := ts.Forest.Token(ref), ts.subject(ref, ts.Meta.At)
	holder, cost := batchHolder{Orphaned: t.Trail().Last().ID.String()}, 0
	for _, list := range ts.filtersAbove(ref) {
		for _, r := range list {
			c := *r
			c.Holder, c.Home, c.Lost = holder, namespace.Of(t.Path()), slices.Clone(r.Lost)
			c.Own.Lock = Lock{} // the holder could no longer lift it, so its matches end
			for _, a := range append(r.namedAncestors(false), r.Own.Below) {
				if ts.Forest.FindAccessor(a) == ref || s.HasAncestor(a) {
					c.Lost = append(c.Lost, a)
				}
			}
			followsTree := !r.Holder.Token.IsZero() || r.Holder.Orphaned != "" || strings.HasPrefix(r.Holder.Value, ancestorLists)
			if r.isOutlived(ts.Meta.At) || (!followsTree && len(c.Lost) == 0) {
				continue
			}
			if cost += c.cost(); cost > MaxHolderFilterCost {
				c.Version, c.At = ts.machine.StateVersion(), ts.Meta.At
				return []*RevokedFilter{c.forAllTokens()}
			}
			copies = append(copies, &c)
		}
	}
	return copies
}

// filtersAbove returns the lists of all teams, and those of the holders and ancestors of a token.
func (ts *Tokens) filtersAbove(ref forest.Ref) [][]*RevokedFilter {
	lists := append(ordered.Values(ts.machine.RevokedPaths.filters.byTeam), ts.listsOfAncestors(ref)...)
	return slices.AppendSeq(lists, ts.holderFilters(ts.Forest.Token(ref).Login(), ref))
}

// namedAncestors returns the values of the conditions on ancestors, or only of the negated ones.
func (r *RevokedFilter) namedAncestors(onlyNegated bool) (named []token.Accessor) {
	for _, f := range append([]*filter.Filter{r.bounded}, r.locks...) {
		for _, c := range f.Conditions() {
			if c.Field == filter.Ancestor && (!onlyNegated || f.Negates(c) || f != r.bounded) {
				named = append(named, token.Accessor(c.Value))
			}
		}
	}
	return named
}

// mayHaveHadParent is false for an orphan whose source path shows that it was created as one.
func mayHaveHadParent(t forest.Token) bool {
	return t.Login().Mount == "" && !strings.HasSuffix(t.Path(), childPathPrefix+"-orphan")
}

// newestLostByAttaching returns the version of the newest entry that may stop matching below the orphan top
// when that token gets a parent.
func (ts *Tokens) newestLostByAttaching(top forest.Ref) (newest revokedpath.Version) {
	for _, list := range ts.filtersAbove(top) {
		for _, r := range list {
			isLost := r.Holder.Orphaned != "" || len(r.namedAncestors(true)) > 0
			if isLost && newest.Before(r.Version) {
				newest = r.Version
			}
		}
	}
	return newest
}

// NewestOwnFilter returns the version of the newest entry that goes with a token, zero if it has none.
func (ts *Tokens) NewestOwnFilter(h token.Hash) (newest revokedpath.Version) {
	if list := ts.machine.RevokedPaths.filters.of(batchHolder{Token: h}); list != nil {
		return list[len(list)-1].Version
	}
	return newest
}

// EndBatchTokensBelow ends the batch tokens in the tree of a token that were issued before a version.
func (ts *Tokens) EndBatchTokensBelow(ref forest.Ref, before revokedpath.Version) {
	if before == (revokedpath.Version{}) || !ts.Meta.Supports(BatchFilterVersion) {
		return
	}
	t := ts.Forest.Token(ref)
	ts.machine.RevokedPaths.filters.add(&RevokedFilter{
		Version: before, At: ts.Meta.At, Holder: batchHolder{Token: t.Hash()}, Home: namespace.Of(t.Path()),
	})
}
