package undo

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/adoption"
	"github.com/tokengrove/grove/fsm/internal/feature/holder"
	"github.com/tokengrove/grove/fsm/internal/feature/incident"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// losses follows what the request of an undo has ended through the later log. Package recovery does that
// for policies, roles, secrets and mounts.
type losses struct {
	restore.Part
	commands int           // of the request so far
	ended    token.Instant // the time of the last one
	tokens   []*lostToken  // parents before their children
	byHash   map[token.Hash]*lostToken
	orphaned orphanedTree
	owners   []lostOwner
	outside  ordered.Tree[restore.Thing] // by kind and name
	// ceilingsAdded reports that the children of earlier releases have got their ceilings since.
	ceilingsAdded bool

	// Only a restore to a moment has these fields. The second one is an index of the first, made on demand.
	atMoment          *forest.LiveView
	accessorsAtMoment map[token.Accessor]bool

	replaced bool // see followReplacement
}

// lostToken is a token that the request has ended. The copy has it as long as it may return.
type lostToken struct {
	hash      token.Hash
	accessor  token.Accessor
	parent    token.Accessor // before the request
	unsettled bool           // it reads its inherited metadata from its parent
	seen      uint64         // the index of the plan of its last step
	verdict   verdict        // zero while that is open
}

func (l *losses) beforeCommand(c core.Command) {
	if l.Config.Mode == restore.RewindForRestore && l.atMoment == nil {
		_, at := l.Moment()
		l.atMoment = l.Past.Tokens.Forest.Freeze().LiveView(at)
	}
	l.noteSecondOrphaning(c)
	if l.Config.Mode != restore.RewindForUndo || !l.IsMistake() {
		return
	}
	if l.commands++; l.commands == 1 {
		l.observeRemovals()
	} else if core.RevokesOtherTokens(c) {
		l.copyYoungTokens()
	}
}

// observeRemovals notes the request that ends a lost token in the copy. It also takes the last figures of
// each budget from the history, where other tokens may spend from it until it ends.
func (l *losses) observeRemovals() {
	l.byHash = map[token.Hash]*lostToken{}
	l.Past.Tokens.Forest.OnRemove(func(h token.Hash) {
		l.Past.Areas.RemoveToken(h)
		if t := l.byHash[h]; t != nil && t.verdict.isOpen() {
			t.verdict = l.endedByStep()
		} else if d := l.orphaned.children[h]; d != nil {
			d.endedBy = l.Step.Request
		}
	})
	past, present := &l.Past.Tokens.Budgets.Table, &l.History.Tokens.Budgets.Table
	l.History.Tokens.Forest.OnBudget(func(id token.BudgetID, delta int) {
		if delta < 0 {
			for _, b := range present.AppendChain(nil, id, 0) {
				past.KeepChain(present, b.ID)
			}
		}
		present.CountTokens(id, delta)
	})
}

// copyYoungTokens adds the tokens to the copy that are younger than the first command of the request.
func (l *losses) copyYoungTokens() {
	view := l.History.Tokens.Forest.LiveView(l.History.Meta.At)
	young := slices.DeleteFunc(slices.Collect(view.Tokens), func(ref forest.Ref) bool {
		return l.Past.Tokens.FindLive(core.Target{Token: view.Hash(ref)}) != 0
	})
	for _, ref := range view.SortByCreation(young) {
		new(CopyToken(l.History, ref, l.Past.Tokens.Budgets.Table.Has)).insert(l.Past)
	}
}

func (l *losses) afterCommand(c core.Command, r *core.Result) {
	if r.Code != 0 {
		return
	}
	switch step := c.(type) {
	case *ReturnTokens:
		l.followReturn(step, []outcome(r.Report))
	case *ReturnChildren:
		l.followAttachment(step, []outcome(r.Report))
	}
	if l.Config.Mode != restore.RewindForUndo {
		return
	}
	if l.IsMistake() {
		l.ended = l.History.Meta.At
		l.addLostTokens()
		l.addLostOwner(c)
		l.addOutside(c)
		if c, ok := c.(*core.RevokeOrphan); ok {
			l.addOrphanedTree(c)
		}
	} else {
		l.followOwners(c)
		l.followOrphanedTree(c)
	}
	l.followLimits(c)
	l.followReplacement()
	if c, ok := c.(*recovery.RecordMiss); ok && !l.Step.Undone {
		l.followMiss(c)
	}
	if c, ok := c.(*incident.PutIncident); ok && c.End {
		l.followEnding(&c.Source)
	}
}

func (l *losses) addLostTokens() {
	f := l.Past.Tokens.Forest
	var refs []forest.Ref
	for _, h := range l.Lost {
		if ref := f.Find(h); ref != 0 { // the request may have spent the last use of its caller
			refs = append(refs, ref)
		}
	}
	l.Lost = nil
	adopted := adoption.Of(l.History)
	for _, ref := range f.LiveView(0).SortByCreation(refs) {
		rec := f.Record(ref)
		t := &lostToken{hash: rec.Hash, accessor: rec.Accessor, unsettled: rec.DependsOnParent()}
		if parent := f.Parent(ref); parent != 0 {
			t.parent = l.AccessorOf(parent)
		}
		if adopted.Has(rec.Accessor) && (adopted.Active(l.ended) || adopted.IsAttached(rec.Accessor)) {
			t.verdict = revokedAtOldServer
		}
		l.tokens, l.byHash[t.hash] = append(l.tokens, t), t
	}
}

// followLimits gives the copy the later deadlines and locks. They decide how long the children of a
// surviving token live, and what later revocations select.
func (l *losses) followLimits(c core.Command) {
	past := l.Past
	for _, e := range l.StepEvents() {
		if e.Type != core.EventTokenRenewed {
			continue
		}
		if ref := past.Tokens.FindLive(core.Target{Accessor: e.Token.Accessor()}); ref != 0 {
			rec := e.Token.Record()
			past.Tokens.Forest.Renew(ref, rec.Deadline, rec.Renewed, rec.LeaseTTL)
			past.Tokens.Forest.SetLoginData(ref, rec.Login.Data)
		}
	}
	switch c.(type) {
	case *core.PutLock, *core.DeleteLock, *holder.LockOwn, *holder.UnlockOwn, *holder.DeleteHolderLocks:
		past.Tokens.FilterLocks.Sweep(past)
		caller := past.Tokens.FindLive(core.Target{Token: core.CallerOf(c).Token})
		c.Apply(past, &core.ApplyContext{Index: past.Index(), At: past.Meta.At, Caller: caller})
	case *core.AddCeilings:
		l.ceilingsAdded = true
	}
}

// followReplacement keeps the tokens of a replaced login method away, even if a recovery returns the method.
func (l *losses) followReplacement() {
	if l.replaced {
		return
	}
	logins := recovery.ReplacedLogins(l.Rewind)
	if l.replaced = len(logins) > 0; !l.replaced {
		return
	}
	f := l.Past.Tokens.Forest
	for _, t := range l.tokens {
		ref := f.Find(t.hash)
		if ref == 0 || !t.verdict.isOpen() {
			continue
		}
		rec := f.Record(ref)
		ofLogin := slices.ContainsFunc(logins, func(path string) bool { return strings.HasPrefix(rec.Path+"/", path) })
		if parent := l.byHash[rec.Parent]; ofLogin || (parent != nil && parent.verdict == loginReplaced) {
			t.verdict = loginReplaced
		}
	}
}

// followMiss ends keys of a lost token. Nobody has a new key, so the token ends with its present one.
func (l *losses) followMiss(c *recovery.RecordMiss) {
	ts, target := &l.Past.Tokens, core.Target{Accessor: token.Accessor(c.Accessor)}
	switch ref := ts.FindLive(target); {
	case ref == 0:
	case c.Target == recovery.MissedKeys:
		l.RevokeRevivedToken(&core.RevokeToken{Target: target})
	case c.Target == recovery.MissedPreviousKey:
		if r := ts.Rotations.Of(ts.Forest.Token(ref).Hash()); r.Overlaps(l.Past.Meta.At) {
			l.RevokeRevivedKey(core.RevokeKey{Key: r.Previous})
		}
	}
}

// followEnding judges the lost tokens when an incident ends, because the present may have forgotten it.
func (l *losses) followEnding(source *token.Source) {
	for _, t := range l.tokens {
		ref := l.Past.Tokens.FindLive(core.Target{Token: t.hash})
		if ref != 0 && t.verdict.isOpen() && source.Covers(l.Past.Tokens.Forest.Token(ref).Trail()) {
			if t.verdict = verdicts[sourceEnded]; t == l.orphaned.parent {
				l.KeepOrphaning(core.Target{Accessor: t.accessor}) // the incident judges each child by itself
				l.orphaned.repeated = true
			}
		}
	}
}

// followReturn handles a step of an earlier undo. Its tokens live in the history again, which tells their
// further fate. A restore to a moment before their end keeps them, although it repeats that end.
func (l *losses) followReturn(step *ReturnTokens, outcomes []outcome) {
	for i, o := range outcomes {
		rec := &step.Tokens[i].Record
		if o != returned {
			continue
		}
		if t := l.byHash[rec.Hash]; t != nil && t.accessor == rec.Accessor && t.verdict.isOpen() {
			t.verdict = alreadyBack
		}
		if p := l.orphaned.parent; p != nil && p.accessor == step.Tokens[i].FormerParent {
			l.addYoungDescendant(rec.Accessor, true)
		}
		if l.Past.Tokens.Forest.FindAccessor(rec.Accessor) != 0 {
			delete(l.Revived, rec.Hash)
		} else if !l.Step.Undone && l.livedAtMoment(rec.Accessor) {
			ref := l.History.Tokens.Forest.Find(rec.Hash)
			new(CopyToken(l.History, ref, l.Past.Tokens.Budgets.Table.Has)).insert(l.Past)
		}
	}
}

// livedAtMoment is false outside of a restore.
func (l *losses) livedAtMoment(a token.Accessor) bool {
	if l.atMoment != nil && l.accessorsAtMoment == nil {
		l.accessorsAtMoment = map[token.Accessor]bool{}
		for ref := range l.atMoment.Tokens {
			l.accessorsAtMoment[l.atMoment.Accessor(ref)] = true
		}
	}
	return l.accessorsAtMoment[a]
}
