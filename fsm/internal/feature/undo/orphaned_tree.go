package undo

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/token"
)

// orphanedTree holds the descendants of a token that the request has revoked alone. The copy keeps them
// below that token, so it tells which of them would have ended since.
type orphanedTree struct {
	parent      *lostToken    // nil for all other requests
	descendants []*descendant // parents before their children
	// detached has those that no undo has attached again.
	detached map[token.Accessor]*descendant
	children map[token.Hash]*descendant
	// repeated reports that a later request would have made orphans of the children too.
	repeated bool
}

// descendant is a token of an orphanedTree. The report lists it if it has a verdict.
type descendant struct {
	accessor token.Accessor
	isChild  bool
	endedBy  string // the request that has ended a child in the copy
	verdict  verdict
}

func (o *orphanedTree) add(t forest.Token, isChild bool) {
	d := &descendant{accessor: new(t.Copy()).Accessor(), isChild: isChild}
	o.descendants, o.detached[d.accessor] = append(o.descendants, d), d
	if isChild {
		o.children[t.Hash()] = d
	}
}

func (l *losses) noteSecondOrphaning(c core.Command) {
	if c, ok := c.(*core.RevokeOrphan); ok && l.orphaned.parent != nil && !l.Step.Undone {
		if ref, replaced := l.FindPast(c.Target); ref != 0 && replaced == nil && l.AccessorOf(ref) == l.orphaned.parent.accessor {
			l.orphaned.repeated = true
		}
	}
}

func (l *losses) addOrphanedTree(c *core.RevokeOrphan) {
	f := l.Past.Tokens.Forest
	top, _ := l.FindPast(c.Target)
	if top == 0 {
		return
	}
	l.orphaned = orphanedTree{
		parent: l.byHash[f.Token(top).Hash()], detached: map[token.Accessor]*descendant{}, children: map[token.Hash]*descendant{},
	}
	tree, _ := f.SubtreesWithin([]forest.Ref{top}, f.Len())
	for _, ref := range tree[1:] {
		l.orphaned.add(f.Token(ref), f.Parent(ref) == top)
	}
}

// followOrphanedTree gives the copy the new tokens of the tree, and the revocations that have missed a
// token because it lacked its ancestors.
func (l *losses) followOrphanedTree(c core.Command) {
	if len(l.orphaned.detached) == 0 {
		return
	}
	for _, e := range l.StepEvents() {
		if e.Type == core.EventTokenCreated && l.orphaned.detached[e.Token.Parent()] != nil {
			l.addYoungDescendant(e.Token.Accessor(), false)
		}
	}
	if l.Step.Undone {
		return
	}
	var missed []forest.Ref
	switch c := c.(type) {
	case *search.RevokeByFilter:
		if f, err := c.Dialect.Parse(c.Filter); err == nil && readsAncestors(f) {
			missed = l.matchDetached(f)
		}
	case *holder.RevokeOwn:
		missed = l.missedByHolder(c)
	}
	for _, ref := range missed {
		l.Past.Tokens.Forest.Revoke(ref)
	}
}

// addYoungDescendant adds a token that is new, or that another undo has returned or attached. If a quota
// of the copy refuses the token, it shares the fate of its present parent, or is listed as an orphan.
func (l *losses) addYoungDescendant(a token.Accessor, isChild bool) {
	ref := findLive(l.History, a)
	if ref == 0 || l.orphaned.detached[a] != nil {
		return
	}
	if findLive(l.Past, a) == 0 {
		t := CopyToken(l.History, ref, l.Past.Tokens.Budgets.Table.Has)
		if p := l.orphaned.parent; isChild && !l.orphaned.repeated {
			t.Parent, t.Record.Parent = p.accessor, p.hash
		}
		if o := t.insert(l.Past); o != returned && o != parentMissing {
			if isChild {
				l.orphaned.descendants = append(l.orphaned.descendants, &descendant{accessor: a, verdict: notFollowed})
			}
			return
		}
	}
	l.orphaned.add(l.History.Tokens.Forest.Token(ref), isChild)
}

// addAttachedTree follows a tree that another undo has put below a detached token.
func (l *losses) addAttachedTree(top, parent token.Accessor) {
	f := l.History.Tokens.Forest
	if ref := findLive(l.Past, top); ref != 0 && findLive(l.Past, parent) == 0 {
		l.Past.Tokens.Forest.Revoke(ref)
	}
	tree, _ := f.SubtreesWithin([]forest.Ref{findLive(l.History, top)}, f.Len())
	for _, ref := range tree {
		l.addYoungDescendant(new(f.Token(ref).Copy()).Accessor(), false)
	}
}

func readsAncestors(f *filter.Filter) bool {
	fields := []filter.Field{filter.Parent, filter.Ancestor, filter.Orphan, filter.Expires, filter.Locked}
	for _, c := range f.Conditions() {
		if slices.Contains(fields, c.Field) {
			return true
		}
	}
	return false
}

// matchDetached returns the detached tokens that f selects in the copy, with the uses and owners of the history.
func (l *losses) matchDetached(f *filter.Filter) []forest.Ref {
	past, history := &l.Past.Tokens, &l.History.Tokens
	for _, d := range l.orphaned.descendants {
		if here, there := past.Forest.FindAccessor(d.accessor), history.Forest.FindAccessor(d.accessor); here != 0 && there != 0 {
			past.Forest.Token(here).RecordUse(history.Forest.Token(there).LastUsed())
		}
	}
	env, matches := past.Environment(past.Meta.At), past.Forest.LiveView(past.Meta.At).NewSelection()
	env.Owners = l.History.Owners()
	if matches.AddMatches(f, env) != nil { // the revocation would have been refused as too costly
		return nil
	}
	return slices.DeleteFunc(slices.Collect(matches.All), func(ref forest.Ref) bool { return !l.isDetached(ref) })
}

func (l *losses) isDetached(ref forest.Ref) bool {
	return ref != 0 && l.orphaned.detached[l.AccessorOf(ref)] != nil
}

// missedByHolder returns the detached tokens that a former ancestor has asked to revoke.
func (l *losses) missedByHolder(c *holder.RevokeOwn) (refs []forest.Ref) {
	ts, s := &l.Past.Tokens, c.Selection
	caller := ts.FindLive(core.Target{Token: c.Caller.Token})
	if s == nil || caller == 0 || l.isDetached(caller) {
		return nil
	}
	if s.Filter == "" {
		if ref, replaced := l.FindPast(s.Target); replaced == nil && l.isDetached(ref) {
			refs = append(refs, ref)
		}
	} else if f, err := l.History.FilterDialect().Parse(s.Filter); err == nil {
		refs = l.matchDetached(f)
	}
	own, below := ts.OwnershipOf(caller, c.Entity), ts.OwnershipOf(findLive(l.Past, s.Below), false)
	return slices.DeleteFunc(refs, func(ref forest.Ref) bool {
		return !own.Includes(ref) || s.Below != "" && !below.Includes(ref)
	})
}

// followAttachment repeats a step of any undo on the copy. From then on, the history tells the fate of
// the attached tokens, except for those that the copy has ended before.
func (l *losses) followAttachment(step *ReturnChildren, outcomes []outcome) {
	f := l.Past.Tokens.Forest
	for i, o := range outcomes {
		a := step.Attach[i]
		if o == returned && l.orphaned.detached[step.Parent] != nil {
			l.addAttachedTree(a, step.Parent)
		}
		top := findLive(l.Past, a)
		if o != returned || top == 0 {
			continue
		}
		if d := l.orphaned.detached[a]; d != nil && d.isChild {
			if d.verdict != cameBack {
				d.verdict = alreadyBack
			}
			tree, _ := f.SubtreesWithin([]forest.Ref{top}, f.Len())
			for _, ref := range tree {
				if f.Alive(ref, l.Past.Meta.At) {
					delete(l.orphaned.detached, l.AccessorOf(ref))
				}
			}
		} else if !l.Step.Undone {
			restore.RemoveDeadTokens(l.Past)
			attach(l.Past, a, step.Parent, new(math.MaxInt))
		}
	}
}
