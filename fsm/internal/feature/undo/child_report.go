package undo

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/restore"
)

// reportDescendants adds the tokens of an orphaned tree to a report, and returns UndoReport.WouldHaveEnded.
func (l *losses) reportDescendants(add func(restore.Thing)) string {
	var tops []string
	f := l.History.Tokens.Forest
	for _, d := range l.orphaned.descendants {
		v, ref := d.verdict, findLive(l.History, d.accessor)
		switch {
		case v.isOpen():
			continue
		case ref == 0:
			if v.away != restore.AwayEnded {
				v = l.endedChild(d, false)
			}
		case v == alreadyBack && f.Parent(ref) == 0:
			v = parentStaysAway
		case v == cameBack && f.Parent(ref) != 0:
			v.detail = l.describeLimits(ref)
		case v == wouldHaveEnded:
			if p := l.orphaned.detached[new(f.Token(ref).Copy()).Parent()]; p == nil || p.verdict != wouldHaveEnded {
				tops = append(tops, string(d.accessor))
			}
		}
		add(v.about(restore.ChildToken, string(d.accessor)))
	}
	return strings.Join(tops, " ")
}

// describeLimits tells how an attached child can stop working.
func (l *losses) describeLimits(child forest.Ref) string {
	var limits []string
	ts := &l.History.Tokens
	if new(ts.Status(ts.Forest.Token(child).Hash(), ts.Meta.At)).Locked() {
		limits = append(limits, "below its parent it is locked, so its requests are refused")
	}
	if end := ts.Forest.Token(ts.Forest.Parent(child)).EarliestDeadline(); end != 0 {
		limits = append(limits, "it ends with its parent, which expires at "+
			l.History.Calendar().Time(end).Format(time.RFC3339)+" without a renewal")
	}
	return strings.Join(limits, "; ")
}
