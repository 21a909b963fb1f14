package check

import (
	"fmt"
	"iter"
	"net/http"
	"sort"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// restore is a backup with the attempts to restore it. It undoes the operations between the two,
// except those on the tokens of the backup:
//
//	       save                     from      to
//	──────[════]───────────────────[══════════]──────►
//	 kept   ?         undone            ?       kept
//
// An operation that overlaps a question mark may be undone or not, so its outcome becomes unknown.
type restore struct {
	save *history.Operation
	last *history.Operation // the last attempt
	// from is the start of the first attempt that may have taken effect, and to the return of the one
	// that succeeded. Each is never if there is no such attempt.
	from, to time.Duration
}

// findRestores returns the backups that a client has tried to restore, in their order.
func findRestores(h *history.History) []*restore {
	var all []*restore
	byID := map[uint64]*restore{}
	for i := range h.Operations {
		o := &h.Operations[i]
		switch r := byID[o.Request.ID]; {
		case o.Kind == history.Save && o.Outcome == history.Applied:
			byID[o.Request.ID] = &restore{save: o, from: never, to: never}
		case o.Kind == history.Restore && r != nil:
			if r.last == nil {
				all = append(all, r)
			}
			r.last = o
			if mayHaveApplied(o) {
				r.from = min(r.from, o.Invoke)
			}
			if o.Outcome == history.Applied {
				r.to = o.Return
			}
		}
	}
	return all
}

// unfinishedRestores reports a restore that never succeeded. No token is checked after its start.
func (x *index) unfinishedRestores() []Violation {
	var found []Violation
	for _, r := range x.restores {
		if r.to == never {
			text := fmt.Sprintf("no attempt to restore backup %d succeeded; the last answer was %d %s",
				r.save.Request.ID, r.last.Answer.Status, r.last.Answer.Error)
			found = append(found, Violation{"restore", 0, text, proof(r.save, r.last)})
		}
	}
	return found
}

// lastRestoreBefore returns the last restore that succeeded before at, or nil.
func (x *index) lastRestoreBefore(at time.Duration) *restore {
	i := sort.Search(len(x.restores), func(i int) bool { return x.restores[i].to >= at })
	if i == 0 {
		return nil
	}
	return x.restores[i-1]
}

// branch is a history without restores: the operations that lead to one state of the cluster.
type branch struct {
	history.History
	run *index
	// undone has the tokens whose creation was undone, each with the restore.
	undone map[history.Token]*history.Operation
}

// branches yields the branch that each restore ends, and then the one that the audit sees. A branch
// that a restore ends has only the trees that were in use since its backup: a later branch has all
// operations on the others.
func (x *index) branches() iter.Seq[*branch] {
	return func(yield func(*branch) bool) {
		for i, r := range x.restores {
			if r.to == never {
				yield(x.branch(x.restores[:i], r.from, nil))
				return
			}
			if !yield(x.branch(x.restores[:i], r.from, x.treesInUse(r.save.Invoke, r.from))) {
				return
			}
		}
		last := x.branch(x.restores, never, nil)
		last.Audit = x.h.Audit
		yield(last)
	}
}

// treesInUse returns whether each token belongs to a tree with an operation in the interval.
func (x *index) treesInUse(from, to time.Duration) []bool {
	inUse := make([]bool, len(x.parents))
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; o.Return >= from && o.Invoke < to {
			inUse[x.root(o.Token)] = true
		}
	}
	inUse[0] = true // for the revocations of paths
	for t, parent := range x.parents {
		inUse[t] = inUse[t] || parent != 0 && inUse[parent]
	}
	return inUse
}

// branch returns the operations that began before end, as the restores leave them. If tokens is not
// nil, it selects the operations by their token.
func (x *index) branch(restores []*restore, end time.Duration, tokens []bool) *branch {
	b := &branch{History: history.History{Header: x.h.Header}, run: x, undone: map[history.Token]*history.Operation{}}
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; o.Invoke < end && (tokens == nil || tokens[o.Token]) {
			b.add(*o, restores, end)
		}
	}
	return b
}

// add adds an operation with the outcome that it has after the restores.
func (b *branch) add(o history.Operation, restores []*restore, end time.Duration) {
	seenFrom := o.Invoke // the time of the oldest state that o may have seen
	if o.Kind == history.StaleUse {
		seenFrom -= b.Header.StaleAge
	}
	var r *restore // the next one, unless its backup is younger than o
	next := sort.Search(len(restores), func(i int) bool { return restores[i].to >= seenFrom })
	if next < len(restores) && o.Return >= restores[next].save.Invoke {
		r = restores[next]
	}
	switch {
	case o.Failed():
		// An operation without an answer may take effect after the restore.
	case o.Return < end && (r == nil || b.outlasts(&o, r)):
	case r != nil && b.leavesNoTrace(&o, r):
		if o.Kind == history.Create && o.Outcome == history.Applied {
			b.undone[o.Token] = r.last
		}
		o.Outcome = history.Not
	default:
		o.Outcome = outcomeIfMaybeUndone(&o)
	}
	if o.Outcome != history.Not || o.Kind == history.Create {
		b.Operations = append(b.Operations, o)
	}
}

// undoes reports whether an answered operation has certainly left no trace after the restore. An
// earlier request of a repeated one may still take effect.
func (r *restore) undoes(o *history.Operation) bool {
	return o.Invoke > r.save.Return && o.Return < r.from && o.Request.Sent <= 1
}

// outlasts reports whether o concerns only tokens that the backup certainly has. The restore keeps their
// revocations, uses and renewals.
func (b *branch) outlasts(o *history.Operation, r *restore) bool {
	isSaved := func(t history.Token) bool {
		create := b.run.creations[t]
		return t == 0 || (create != nil && create.Outcome == history.Applied && create.Return < r.save.Invoke)
	}
	switch o.Kind {
	case history.Use, history.StaleUse, history.Authorize, history.Lookup, history.Renew, history.Revoke,
		history.RevokePrefix:
		return isSaved(o.Token) && isSaved(o.By)
	case history.Create:
		return o.Outcome == history.Refused && isSaved(o.By) // it may have cost a use
	}
	return false
}

// leavesNoTrace reports whether the restore certainly undoes o, because it undoes the creation of its token.
func (b *branch) leavesNoTrace(o *history.Operation, r *restore) bool {
	if !r.undoes(o) {
		return false
	}
	if o.Kind == history.Create || o.Kind == history.Replay {
		return true
	}
	create := b.run.creations[o.Token]
	return create != nil && !create.Failed() && r.undoes(create) && (o.By == 0 || o.By == o.Token)
}

// outcomeIfMaybeUndone returns the outcome of an answered operation that a restore may have undone.
func outcomeIfMaybeUndone(o *history.Operation) history.Outcome {
	denied := o.Answer.Status == http.StatusForbidden || o.Answer.Status == http.StatusUnauthorized
	if denied || o.Kind == history.Lookup {
		return history.Not // it has changed nothing
	}
	return history.Unknown
}

// countRestoreCases counts the restores, and the requests whose answer one of them decides.
func (w *World) countRestoreCases() {
	judged := w.run.judged
	for _, r := range w.run.restores {
		if r.to != never {
			judged.add(caseRestore, r.last.Number)
			if w.run.faultDuring(r.from, r.to, func(*history.Event) bool { return true }) {
				judged.add(caseRestoreInFault, r.last.Number)
			}
		}
	}
	for n := range w.tokens {
		t, id := &w.tokens[n], history.Token(n)
		for _, o := range t.ops {
			r := w.run.lastRestoreBefore(o.Invoke)
			switch {
			case r == nil || !shows(o, id) && !denies(o, id):
			case w.h.undone[id] != nil:
				judged.add(caseGone, o.Number)
			case t.created() && t.dead.at < r.save.Invoke:
				judged.add(caseStillDead, o.Number)
			case t.created() && t.dead.at < r.from:
				judged.add(caseEndedSince, o.Number)
			}
		}
	}
}
