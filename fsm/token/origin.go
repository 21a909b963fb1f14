package token

import (
	"math"
	"slices"
	"strings"
)

// maxLines bounds the lines of a Trail. The oldest rotations beyond it share one merged line.
const maxLines = 3

// Line is a chain of credentials, of which each has made the next one.
type Line []Step

// Trail tells where a credential came from. Its first line leads to the creation of the credential.
// Each further line leads through another holder that has rotated, rewrapped or exchanged the
// credential or one of its makers. The makers are the credentials that have led to it.
//
// The trail of a credential ends with that credential in every line. The trail of its makers lacks
// that last step, so all credentials of one maker can share it. No method changes its receiver.
type Trail []Line

// Then returns the trail with further steps at the end of each line.
func (t Trail) Then(steps ...Step) Trail {
	next := make(Trail, max(1, len(t)))
	copy(next, t)
	for i, l := range next {
		next[i] = slices.Concat(l, steps)
	}
	return next
}

// RotatedBy returns t, the makers of the credential target, with the lines of a holder that has
// received a new key for target. The lines of earlier holders stay, because those holders may have
// kept access to the credential.
func (t Trail) RotatedBy(holder Trail, target StepID, at Instant) Trail {
	rotation := Step{Kind: RotationStep, ID: StepIDOf(holder.Last().ID.String() + target.String()), At: at}
	next := slices.DeleteFunc(t.Then(), func(l Line) bool {
		return len(l) > 0 && l[len(l)-1].ID == rotation.ID && !l.isMerged()
	})
	next = append(next, holder.Then(rotation)...)
	if excess := len(next) - maxLines; excess > 0 {
		var merged Line
		for _, l := range next[1 : excess+2] {
			if !l.isMerged() {
				merged = append(merged, Step{Kind: MergeStep})
			}
			merged = append(merged, l...)
		}
		next = slices.Replace(next, 1, excess+2, merged)
	}
	return next
}

func (l Line) isMerged() bool { return len(l) > 0 && l[0].Kind == MergeStep }

// followsRotation reports whether this line has only rotated the credential of step i, and has not
// created it. A source selects or spares a credential only on the line of its creation. Otherwise
// sparing a service would also spare the key that a thief has given it.
func (l Line) followsRotation(i int) bool { return i > 0 && l[i-1].Kind == RotationStep }

// usedAt returns the time at which step i has made the next one. The last step is still in use.
func (l Line) usedAt(i int) Instant {
	if i == len(l)-1 {
		return math.MaxInt64
	}
	return l[i+1].At
}

// inHands returns the position of the last step whose credential the holder of step i is assumed to
// have too. Such steps are the login with the credential of step i, and the children and orphans
// that follow it and count for the same owner.
func (l Line) inHands(i int) int {
	if !l[i].isToken() && i+1 < len(l) && l[i+1].Kind == LoginStep {
		i++
	}
	owner := l[i].Owner
	for _, next := range l[i+1:] {
		isChildOrOrphan := next.Kind == TokenStep || next.Kind == BatchStep
		ofSameOwner := isChildOrOrphan && next.Owner == owner
		if next.Kind != HopStep && !ofSameOwner {
			break
		}
		i++
	}
	return i
}

// indexOfAny returns the position of the first step with one of the IDs, or -1. It skips the steps
// that the line has only rotated.
func (l Line) indexOfAny(ids []StepID) int {
	for i := range l {
		if slices.Contains(ids, l[i].ID) && !l.followsRotation(i) {
			return i
		}
	}
	return -1
}

// HasGap reports whether the line has lost the IDs of some steps.
func (l Line) HasGap() bool {
	return slices.ContainsFunc(l, func(s Step) bool { return s.Kind == GapStep })
}

// Last returns the credential that the trail leads to, the zero Step for an empty trail.
func (t Trail) Last() Step {
	if len(t) == 0 || len(t[0]) == 0 {
		return Step{}
	}
	return t[0][len(t[0])-1]
}

// IsComplete reports whether the creation of the credential is known back to a login or a root token.
func (t Trail) IsComplete() bool { return len(t) > 0 && len(t[0]) > 0 && t[0][0].Kind != UnknownStep }

// Owner returns the nearest entity on the line, "" if it has none.
func (l Line) Owner() string {
	for i := range slices.Backward(l) {
		if l[i].Owner != "" {
			return l[i].Owner
		}
	}
	return ""
}

// UnknownMakers returns the makers of a credential that is too old to have an Origin.
func UnknownMakers() Trail { return Trail{{{Kind: UnknownStep}}} }

// Makers returns the makers of a token with the Login l and a step of the given kind. It is for a
// token whose makers cannot be derived from a parent.
func (l Login) Makers(kind StepKind) Trail {
	switch {
	case l.Origin != "":
		return l.Origin.Unpack()
	case kind == LoginStep || kind == RootStep:
		return nil
	}
	var known Line
	for id := range strings.FieldsSeq(l.Issuers) {
		known = append(known, Step{Kind: UnknownStep, Owner: id})
	}
	if known == nil {
		return UnknownMakers()
	}
	return Trail{known}
}
