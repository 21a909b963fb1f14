package undo

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/forest"
)

// returnChildren proposes the steps for an orphaned tree, and returns the number of their tokens. So another
// round follows each step, and finds the tokens that a revocation has missed between the plan and the step.
func (u *Undo) returnChildren(basis Basis) (open int, err error) {
	l := u.losses()
	if l.orphaned.parent == nil {
		return 0, nil
	}
	steps := l.planChildren(basis, min(cmp.Or(u.ask.StepTokens, maxStepChildren), maxStepChildren))
	for _, s := range steps {
		open += len(s.attached)
	}
	for _, s := range steps {
		r, err := u.cluster.Propose(&s.command)
		if err = cmp.Or(err, r.Err()); err != nil || r.Stale {
			return open, err
		}
		for i, o := range []outcome(r.Report) {
			s.attached[i].verdict = cmp.Or(verdicts[o], contended)
		}
	}
	return open, nil
}

// childStep is a command with its children.
type childStep struct {
	command  ReturnChildren
	attached []*descendant
	moved    int // tokens in the attached trees
}

// planChildren gives each detached token a verdict or a place in a step of at most most tokens.
func (l *losses) planChildren(basis Basis, most int) (steps []*childStep) {
	parent := l.orphaned.parent
	stepFor := func(moved int) *childStep {
		if n := len(steps) - 1; n < 0 || len(steps[n].attached) == most || steps[n].moved+moved > MaxMovedTokens {
			steps = append(steps, &childStep{command: ReturnChildren{Basis: basis, Ended: l.ended, Parent: parent.accessor}})
		}
		s := steps[len(steps)-1]
		s.moved += moved
		return s
	}
	parentIsBack := findLive(l.History, parent.accessor) != 0 || parent.verdict == cameBack && parent.seen == basis.Seen.Index
	for _, d := range l.orphaned.descendants {
		if l.orphaned.detached[d.accessor] == nil {
			continue
		}
		switch present, past := findLive(l.History, d.accessor), findLive(l.Past, d.accessor); {
		case present == 0 && d.isChild:
			d.verdict = l.endedChild(d, parentIsBack)
		case present == 0:
			d.verdict = verdict{}
		case past == 0:
			d.verdict = wouldHaveEnded
		case !d.isChild:
		case new(l.History.Tokens.Forest.Record(present)).IsTicket():
			d.verdict = spentTicket
		case !parentIsBack:
			d.verdict = parentStaysAway
		default:
			tree, fits := l.History.Tokens.Forest.SubtreesWithin([]forest.Ref{present}, MaxMovedTokens)
			if d.verdict = treeTooLarge; fits {
				s := stepFor(len(tree))
				s.command.Attach, s.attached, d.verdict = append(s.command.Attach, d.accessor), append(s.attached, d), contended
			}
		}
	}
	return steps
}
