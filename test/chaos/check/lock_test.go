package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

// family returns a history with token 1, its child 2 and its grandchild 3, which has three uses.
func family() *historyBuilder {
	return newHistory().create(1, 0, 0, yes, 0, 1).create(2, 1, 0, yes, 2, 3).create(3, 2, 3, yes, 4, 5)
}

// lock adds the creation of the only lock of a history.
func (s *historyBuilder) lock(t history.Token, coverage history.Coverage, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Lock, Token: t, Outcome: out, Request: history.Request{ID: 1, Coverage: coverage}}, from, to)
}

// unlock adds the deletion of that lock. A refusal is a 404.
func (s *historyBuilder) unlock(out history.Outcome, from, to int) *historyBuilder {
	o := history.Operation{Kind: history.Unlock, Outcome: out, Request: history.Request{ID: 1}}
	if out == no {
		o.Answer.Status = 404
	}
	return s.add(o, from, to)
}

// locked makes a lock the reason of the last operation's refusal.
func (s *historyBuilder) locked() *historyBuilder {
	s.h.Operations[len(s.h.Operations)-1].Answer.Locked = true
	return s
}

func TestLocks(t *testing.T) {
	t.Parallel()
	lockedOnly := func(id history.Token) *historyBuilder { return family().lock(id, history.TokenOnly, yes, 10, 20) }
	unanswered := func() *historyBuilder { return family().lock(1, history.TokenOnly, maybe, 10, 20) }
	checkHistories(t, map[string]judgedHistory{
		"a locked token is refused":         {lockedOnly(1).use(1, 0, no, 21, 30).locked(), "", caseUnderLock},
		"a locked token is served":          {lockedOnly(1).use(1, 0, yes, 21, 30), "lock", caseUnderLock},
		"a locked token creates a child":    {lockedOnly(1).create(4, 1, 0, yes, 21, 30), "lock", caseUnderLock},
		"a locked token passes a gateway":   {lockedOnly(1).check(1, 1, yes, 21, 30), "lock", caseUnderLock},
		"served while the lock is created":  {lockedOnly(1).use(1, 0, yes, 19, 30), "", ""},
		"refused while the lock is created": {lockedOnly(1).use(1, 0, no, 6, 11).locked(), "", ""},
		"refused before the lock":           {lockedOnly(1).use(1, 0, no, 6, 9).locked(), "lock", ""},
		"others read a locked token":        {lockedOnly(1).lookup(1, 0, yes, 21, 30), "", ""},

		"the child of a locked token is served":  {lockedOnly(1).use(2, 0, yes, 21, 30), "", ""},
		"the child of a locked token is refused": {lockedOnly(1).use(2, 0, no, 21, 30).locked(), "lock", ""},
		"a locked tree refuses a grandchild":     {family().lock(1, history.WholeTree, yes, 10, 20).use(3, 0, no, 21, 30).locked(), "", caseUnderTreeLock},
		"a grandchild escapes a locked tree":     {family().lock(1, history.WholeTree, yes, 10, 20).use(3, 2, yes, 21, 30), "lock", caseUnderTreeLock},
		"the parent of a locked tree is served":  {family().lock(2, history.WholeTree, yes, 10, 20).use(1, 0, yes, 21, 30), "", ""},
		"a lock on descendants spares the token": {family().lock(1, history.DescendantsOnly, yes, 10, 20).use(1, 0, yes, 21, 30), "", ""},
		"a later child escapes a lock on descendants": {
			family().lock(1, history.DescendantsOnly, yes, 10, 20).create(4, 1, 0, yes, 21, 30).use(4, 0, yes, 31, 40), "lock", caseUnderLock},

		"served after the deletion":        {lockedOnly(1).use(1, 0, no, 21, 30).locked().unlock(yes, 31, 40).use(1, 0, yes, 41, 50), "", caseAfterUnlock},
		"served during the deletion":       {lockedOnly(1).unlock(yes, 31, 40).use(1, 0, yes, 25, 32), "", ""},
		"refused after the deletion":       {lockedOnly(1).unlock(yes, 31, 40).use(1, 0, no, 41, 50).locked(), "lock", caseAfterUnlock},
		"served after a failed deletion":   {lockedOnly(1).unlock(not, 31, 40).use(1, 0, yes, 41, 50), "lock", caseUnderLock},
		"an unknown deletion happens late": {lockedOnly(1).unlock(maybe, 31, 40).use(1, 0, no, 41, 50).locked().use(1, 0, yes, 51, 60), "", ""},
		"a deletion does not find it":      {lockedOnly(1).unlock(no, 31, 40), "lock", ""},
		"refused after it was not found":   {lockedOnly(1).unlock(maybe, 31, 40).unlock(no, 41, 50).use(1, 0, no, 51, 60).locked(), "lock", caseAfterUnlock},

		"an unknown lock did not happen": {unanswered().use(1, 0, yes, 21, 30), "", ""},
		"an unknown lock happens late":   {unanswered().unlock(no, 21, 30).use(1, 0, no, 31, 40).locked(), "", ""},
		"a failed lock refuses":          {family().lock(1, history.TokenOnly, not, 10, 20).use(1, 0, no, 21, 30).locked(), "lock", ""},

		"a locked token keeps its uses": {lockedOnly(3).use(3, 0, no, 21, 30).locked().lookup(3, 3, yes, 31, 40), "", caseUnderLock},
		"a locked token loses a use":    {lockedOnly(3).use(3, 0, no, 21, 30).locked().lookup(3, 2, yes, 31, 40), "P2, lin", caseUnderLock},
	})
}
