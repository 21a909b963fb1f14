package token

import (
	"slices"
	"strings"
)

// The bounds of a Trail. A holder chooses the number of hops, so a longer line has a gap behind its
// first headSteps, and further lines become one gap.
const (
	maxSteps  = 16
	headSteps = 8
	maxLines  = 3
)

// Line is a chain of credentials, of which each has made the next one.
type Line []Step

// Trail tells where a credential came from. Its first line leads to its creation. Each further line
// leads through somebody else who has rotated or rewrapped it, or one of its makers.
//
// The trail of a credential ends with that credential in every line. The trail of its makers lacks
// that step, so all that one maker has made can share it. No method changes its receiver.
type Trail []Line

// Then returns the trail with further steps at the end of each line.
func (t Trail) Then(steps ...Step) Trail {
	next := make(Trail, max(1, len(t)))
	copy(next, t)
	for i, l := range next {
		l = slices.Concat(l, steps)
		if excess := len(l) - maxSteps; excess > 0 {
			end := headSteps + excess + 1
			l = slices.Replace(l, headSteps, end, gapOf(l[headSteps:end]))
		}
		next[i] = l
	}
	return next
}

// RotatedBy returns the makers of the credential target after another holder has received a new key
// for it. Earlier holders stay, because they may have kept a way to the credential.
func (t Trail) RotatedBy(holder Trail, target StepID, at Instant) Trail {
	rotation := Step{Kind: RotationStep, ID: StepIDOf(holder.Last().ID.String() + target.String()), At: at}
	next := slices.DeleteFunc(t.Then(), func(l Line) bool { return len(l) > 0 && l[len(l)-1].ID == rotation.ID })
	next = append(next, holder.Then(rotation)...)
	if excess := len(next) - maxLines; excess > 0 {
		next = slices.Replace(next, 1, excess+2, Line{gapOf(slices.Concat(next[1 : excess+2]...))})
	}
	return next
}

// Condensed returns a trail that fits into a datagram. Every source that covers t covers it, too.
func (t Trail) Condensed() Trail {
	if len(slices.Concat(t...)) <= headSteps {
		return t
	}
	short := make(Trail, len(t))
	for i, l := range t {
		short[i] = Line{gapOf(l[:len(l)-1]), l[len(l)-1]}
	}
	return short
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

// Makers returns the makers of a token of that kind whose parent does not tell them.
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
