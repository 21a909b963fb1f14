package undo

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/recovery"
	"github.com/tokengrove/grove/fsm/token"
)

// tokenSteps proposes the tokens of one round.
type tokenSteps struct {
	*losses
	cluster Cluster
	step    ReturnTokens // the next one
	size    int          // of its tokens
	// reopened has the budgets that this round has brought back. A later step must not do so again: their
	// tokens may have spent from them and ended.
	reopened map[token.BudgetID]bool
}

// countStored returns the number of lost tokens that the present has not removed yet.
func (l *losses) countStored() (n int) {
	for _, t := range l.tokens {
		if t.verdict.isOpen() && l.History.Tokens.Forest.FindAccessor(t.accessor) != 0 {
			n++
		}
	}
	return n
}

// returnTokens returns the number of tokens that are left for the next round.
func (u *Undo) returnTokens(basis Basis) (open int, err error) {
	l, most := u.losses(), cmp.Or(u.ask.StepTokens, MaxStepTokens)
	s := &tokenSteps{
		losses: l, cluster: u.cluster, step: ReturnTokens{Basis: basis, Ended: l.ended}, reopened: map[token.BudgetID]bool{},
	}
	view, current := l.Past.Tokens.Forest.LiveView(l.History.Meta.At), true
	for i := 0; i < len(l.tokens) && current; i++ {
		if t := l.tokens[i]; t.verdict.isOpen() {
			s.add(t, view)
		}
		if len(s.step.Tokens) == most || s.size >= recovery.MaxRecoveredBytes || i == len(l.tokens)-1 {
			current, err = s.propose()
		}
	}
	for _, t := range l.tokens {
		if t.verdict.isOpen() {
			open++
		}
	}
	return open, err
}

// add puts a token into the next step, or gives it a verdict.
func (s *tokenSteps) add(t *lostToken, past *forest.LiveView) {
	ref := s.Past.Tokens.Forest.Find(t.hash)
	if !past.Alive(ref) {
		t.verdict = expired // the rewind removes a token that it ends
		return
	}
	next := CopyToken(s.Past, ref, func(id token.BudgetID) bool {
		return s.reopened[id] || s.History.Tokens.Budgets.Table.Has(id)
	})
	switch {
	case next.Record.IsTicket():
		t.verdict = spentTicket
	case !s.History.Namespaces.Table.IsWhole(next.Record.Namespace()):
		t.verdict = verdicts[namespaceMissing]
	case s.History.Identities().Standing(next.Record.Login.Entity) == identity.Deleted:
		t.verdict = ownerDeleted
	case next.Parent == "" && t.unsettled:
		t.verdict = unsettled
	case next.Parent == "":
		next.FormerParent = t.parent
	case !s.Past.EnforcesCeilings() && (s.ceilingsAdded || s.History.EnforcesCeilings()):
		t.verdict = noCeilings
	default:
		t.verdict = s.judgeByParent(&next)
	}
	if t.verdict.isOpen() {
		s.step.Tokens = append(s.step.Tokens, next)
		s.size += next.size() + past.Depth(ref) // Apply may visit all ancestors
	}
}

// judgeByParent leaves the verdict of a child open if its parent lives or may still return.
func (s *tokenSteps) judgeByParent(child *ReturningToken) verdict {
	switch p := s.byHash[child.Record.Parent]; {
	case p != nil && (p.verdict.isOpen() || p.verdict == cameBack && p.seen == s.step.Basis.Seen.Index):
	case p != nil && p.verdict != cameBack && p.verdict != alreadyBack:
		return away(p.verdict.away, "its parent stays away")
	case s.History.Tokens.FindLive(core.Target{Accessor: child.Parent}) == 0:
		return parentEnded
	}
	return verdict{}
}

// propose sends the next step. It returns false if the round must end.
func (s *tokenSteps) propose() (current bool, err error) {
	step := s.step
	if s.step.Tokens, s.size = nil, 0; len(step.Tokens) == 0 {
		return true, nil
	}
	r, err := s.cluster.Propose(&step)
	if err = cmp.Or(err, r.Err()); err != nil || r.Stale {
		return false, err
	}
	for i, o := range []outcome(r.Report) {
		t := s.byHash[step.Tokens[i].Record.Hash]
		if t.verdict, t.seen = verdicts[o], step.Basis.Seen.Index; o == returned {
			for _, b := range step.Tokens[i].Budgets {
				s.reopened[b.Budget.ID] = true
			}
		}
	}
	return true, nil
}
