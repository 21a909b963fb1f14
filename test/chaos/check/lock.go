package check

import (
	"fmt"
	"iter"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// lockChange is an operation that may have put or deleted a lock, at one moment from from to to.
type lockChange struct {
	from, to time.Duration
	certain  bool // it has taken effect
	by       *history.Operation
}

func changeBy(o *history.Operation) lockChange {
	if o.Outcome == history.Unknown {
		return lockChange{o.Invoke, never, false, o}
	}
	return lockChange{o.Invoke, o.Return, true, o}
}

// lock holds a history's facts about one lock. A restore never deletes a lock, and puts the locks
// of its backup.
type lock struct {
	create        *history.Operation
	puts, deletes []lockChange
	// absences are the deletions that were answered with 404. They changed nothing.
	absences []lockChange
}

// certainPut returns a put that keeps the lock in force for the whole interval, or nil.
func (l *lock) certainPut(from, to time.Duration) *lockChange {
	for i, p := range l.puts {
		mayUndo := func(d lockChange) bool { return d.from <= to && d.to >= p.from }
		if p.certain && p.to < from && !slices.ContainsFunc(l.deletes, mayUndo) {
			return &l.puts[i]
		}
	}
	return nil
}

// mayHold reports whether the lock may be in force at some moment of the interval.
func (l *lock) mayHold(from, to time.Duration) bool {
	return slices.ContainsFunc(l.puts, func(p lockChange) bool {
		ends := func(d lockChange) bool { return d.certain && d.from > p.to && d.to < from }
		return p.from <= to && !slices.ContainsFunc(l.deletes, ends) && !slices.ContainsFunc(l.absences, ends)
	})
}

// lockTable holds the locks of a run.
type lockTable struct {
	byID    map[uint64]*lock
	byToken map[history.Token][]*lock // by the token that their coverage refers to
}

func newLockTable(h *history.History, restores []*restore) lockTable {
	t := lockTable{map[uint64]*lock{}, map[history.Token][]*lock{}}
	for i := range h.Operations {
		if o := &h.Operations[i]; o.Kind == history.Lock && mayHaveApplied(o) {
			l := &lock{create: o, puts: []lockChange{changeBy(o)}}
			t.byID[o.Request.ID], t.byToken[o.Token] = l, append(t.byToken[o.Token], l)
		}
	}
	for i := range h.Operations {
		o := &h.Operations[i]
		switch l := t.byID[o.Request.ID]; {
		case o.Kind != history.Unlock || l == nil:
		case mayHaveApplied(o):
			l.deletes = append(l.deletes, changeBy(o))
		case o.Answer.Status == http.StatusNotFound:
			l.absences = append(l.absences, changeBy(o))
		}
	}
	for _, r := range restores {
		for _, l := range t.byID {
			if l.mayHold(r.save.Invoke, r.save.Return) {
				certain := r.to != never && l.certainPut(r.save.Invoke, r.save.Return) != nil
				l.puts = append(l.puts, lockChange{r.from, r.to, certain, r.last})
			}
		}
	}
	return t
}

// mayHaveApplied reports whether o has or may have taken effect.
func mayHaveApplied(o *history.Operation) bool {
	return o.Outcome == history.Applied || o.Outcome == history.Unknown
}

// locksOn yields the locks whose coverage includes a token.
func (x *index) locksOn(id history.Token) iter.Seq[*lock] {
	return func(yield func(*lock) bool) {
		for t, other := id, history.DescendantsOnly; t != 0; t, other = x.parents[t], history.TokenOnly {
			for _, l := range x.locks.byToken[t] {
				if l.create.Request.Coverage != other && !yield(l) {
					return
				}
			}
		}
	}
}

// mayBeLocked reports whether a lock may cover the caller of o at some moment of o.
func (x *index) mayBeLocked(o *history.Operation) bool {
	for l := range x.locksOn(o.By) {
		if l.mayHold(o.Invoke, o.Return) {
			return true
		}
	}
	return false
}

// lockViolations checks the answers of all requests against the locks of their callers.
func (x *index) lockViolations() []Violation {
	var found []Violation
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		switch {
		case o.Failed(), o.Kind.LacksToken():
		case o.Kind == history.Unlock:
			found = append(found, x.missingLock(o)...)
		default:
			found = append(found, x.servedUnderLock(o)...)
			found = append(found, x.refusedWithoutLock(o)...)
		}
	}
	return found
}

// missingLock reports a deletion that did not find a lock which was in force.
func (x *index) missingLock(o *history.Operation) []Violation {
	l := x.locks.byID[o.Request.ID]
	if l == nil || o.Answer.Status != http.StatusNotFound {
		return nil
	}
	if put := l.certainPut(o.Invoke, o.Return); put != nil {
		return []Violation{{
			"lock", l.create.Token,
			fmt.Sprintf("lock %d was not found on node %d, and nothing had deleted it", o.Request.ID, o.Node),
			proof(put.by, o),
		}}
	}
	return nil
}

// servedUnderLock reports a success of a caller that was locked for the whole request. A stale read
// may miss the locks of the last max_stale_age.
func (x *index) servedUnderLock(o *history.Operation) []Violation {
	promise, from := "lock", o.Invoke
	if o.Kind == history.StaleUse {
		promise, from = "stale", o.Invoke-x.h.Header.StaleAge
	}
	for l := range x.locksOn(o.By) {
		put := l.certainPut(from, o.Return)
		if put == nil {
			continue
		}
		if o.Outcome == history.Applied || o.Answer.Locked { // a dead token is refused anyway
			x.countLockCases(o, l, put)
		}
		if o.Outcome == history.Applied {
			text := fmt.Sprintf("lock %d covers it, and a %s that began %s later was served on node %d",
				l.create.Request.ID, o.Kind, o.Invoke-put.to, o.Node)
			return []Violation{{promise, o.By, text, proof(put.by, o)}}
		}
	}
	return nil
}

// countLockCases counts a request that had to be refused because of a put of l.
func (x *index) countLockCases(o *history.Operation, l *lock, put *lockChange) {
	if o.Kind == history.StaleUse {
		x.judged.add(caseStaleUnderLock, o.Number)
		return
	}
	x.judged.add(caseUnderLock, o.Number)
	if l.create.Request.Coverage == history.WholeTree && l.create.Token != o.By {
		x.judged.add(caseUnderTreeLock, o.Number)
	}
	if put.by != l.create {
		x.judged.add(caseLockReturned, o.Number)
	} else if r := x.lastRestoreBefore(o.Invoke); r != nil && r.save.Return < put.from && put.to < r.from {
		x.judged.add(caseLockSurvived, o.Number)
	}
}

// refusedWithoutLock reports a refusal that names a lock although none can have been in force. No
// refusal is based on stale state, so stale reads are no exception.
func (x *index) refusedWithoutLock(o *history.Operation) []Violation {
	if o.Outcome != history.Applied && !o.Answer.Locked || x.mayBeLocked(o) {
		return nil
	}
	for l := range x.locksOn(o.By) {
		if l.create.Return < o.Invoke {
			x.judged.add(caseAfterUnlock, o.Number)
		}
	}
	if !o.Answer.Locked {
		return nil
	}
	return []Violation{{
		"lock", o.By,
		fmt.Sprintf("a %s was refused on node %d (%s), and no lock on it was in force", o.Kind, o.Node, o.Answer.Error),
		proof(o),
	}}
}
