package token

import (
	"slices"
	"strings"
)

// Source selects credentials by their trails. It has a login method, a path, owners or tokens. The CBOR
// keys are on disk: never reuse one.
type Source struct {
	// Method is the path of a login method, and Mount its UUID, which follows a move. Like Path, they select
	// the credentials that were issued there from Since on. Paths have no final slash.
	Method string `cbor:"1,keyasint,omitempty" json:"method,omitempty"`
	Mount  string `cbor:"2,keyasint,omitempty" json:"mount,omitempty"`
	Path   string `cbor:"3,keyasint,omitempty" json:"path,omitempty"`
	// Owners and Tokens select tokens of any age, and the credentials that those have made from Since on.
	// Tokens is sorted.
	Owners []string `cbor:"4,keyasint,omitempty" json:"owners,omitempty"`
	Tokens []StepID `cbor:"5,keyasint,omitempty" json:"tokens,omitempty"`

	Since Instant `cbor:"6,keyasint,omitempty" json:"since,omitempty,string"`
	// Until, unless it is 0, is the time from which the source is trusted again.
	Until Instant `cbor:"7,keyasint,omitempty" json:"until,omitempty,string"`
	// Spared exempts credentials, with all that they have made.
	Spared []StepID `cbor:"8,keyasint,omitempty" json:"spared,omitempty"`

	// Anchor and AnchorPath keep the full gaps of unrelated trails from matching Tokens; see SourceOf.
	Anchor     StepID `cbor:"9,keyasint,omitempty" json:"anchor,omitzero"`
	AnchorPath string `cbor:"10,keyasint,omitempty" json:"anchor_path,omitempty"`
}

// SourceOf returns the source for the credential with that trail. A line through it starts like its own.
func SourceOf(t Trail) Source {
	s := Source{Tokens: []StepID{t.Last().ID}}
	if t.IsComplete() {
		s.Anchor, s.AnchorPath = t[0][min(len(t[0]), headSteps)-1].ID, t[0][0].Path
	}
	return s
}

// Covers reports whether the credential with that trail descends from the source, and is not spared.
func (s *Source) Covers(t Trail) bool {
	line, _ := s.Match(t)
	return line != nil
}

// Match returns a line that the source covers, and the position of its first step that belongs to the
// source. It prefers a step to a gap. The line is nil if there is none.
func (s *Source) Match(t Trail) (line Line, position int) {
	for _, l := range t {
		if i := s.find(l); i >= 0 && !s.spares(l) {
			if line, position = l, i; l[i].Kind != GapStep {
				break
			}
		}
	}
	return line, position
}

// spares ignores a step behind a rotation, or behind a gap that may end with one. Otherwise sparing a
// service would also spare the key that a thief has given it.
func (s *Source) spares(l Line) bool {
	for i := range l {
		if slices.Contains(s.Spared, l[i].ID) && (i == 0 || l[i-1].Kind != RotationStep && l[i-1].Kind != GapStep) {
			return true
		}
	}
	return false
}

// find returns the position for Match, or -1.
func (s *Source) find(l Line) (position int) {
	position = -1
	for i := range l {
		switch step := &l[i]; {
		case !s.Names(step) || !s.inTime(l, i):
		case i > 0 && l[i-1].Kind == RotationStep: // the line of its creation decides about this step
		case step.Kind != GapStep:
			return i
		case s.Anchor == 0, i > 0 && l[i-1].ID == s.Anchor, i == 0 && step.mayHave(textFact(pathTag, s.AnchorPath)):
			position = i
		}
	}
	return position
}

// inTime reports whether the line passes its step i between Since and Until.
func (s *Source) inTime(l Line, i int) bool {
	created := max(l[i].At, l[i].Latest)
	switch {
	case s.Until != 0 && created >= s.Until:
		return false
	case created >= s.Since:
		return true
	}
	return len(s.Owners)+len(s.Tokens) > 0 && (i == len(l)-1 || l[i+1].At >= s.Since)
}

// Names reports whether a step belongs to the source, whatever its time. No source covers a trail without
// such a step. No path names a root token, so that the holders of the unseal keys always get a working one.
func (s *Source) Names(step *Step) bool {
	if step.Kind == GapStep {
		return s.mayBeIn(step)
	}
	_, named := slices.BinarySearch(s.Tokens, step.ID)
	return named || step.Owner != "" && slices.Contains(s.Owners, step.Owner) ||
		s.Mount != "" && s.Mount == step.Mount || s.Method != "" && step.isToken() && step.isBelow(s.Method) ||
		s.Path != "" && step.Kind != RootStep && step.isBelow(s.Path)
}

// maxTokensInGaps bounds the cost of a gap. An incident has one token; only a count of survivors has more.
const maxTokensInGaps = 64

func (s *Source) mayBeIn(gap *Step) bool {
	has := func(tag uint64, text string) bool { return text != "" && gap.mayHave(textFact(tag, text)) }
	hasPath := func(tag uint64, path string) bool {
		return has(tag, cutPath(path)) || len(path) >= maxStepPath && has(tag, path+cutMark)
	}
	return has(mountTag, s.Mount) || hasPath(tokenPathTag, s.Method) || hasPath(pathTag, s.Path) ||
		slices.ContainsFunc(s.Owners, func(id string) bool { return has(ownerTag, id) }) ||
		len(s.Tokens) <= maxTokensInGaps && slices.ContainsFunc(s.Tokens, func(id StepID) bool { return gap.mayHave(idFact(id)) })
}

// isBelow reports whether the path of the step starts with the whole segments of prefix, or may have done
// so before it was cut.
func (s *Step) isBelow(prefix string) bool {
	if rest, ok := strings.CutPrefix(s.Path, prefix); ok {
		return rest == "" || rest[0] == '/' || rest == cutMark
	}
	return strings.HasSuffix(s.Path, cutMark) && s.Path == cutPath(prefix)
}
