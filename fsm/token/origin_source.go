package token

import (
	"math"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
)

// Source selects credentials by their trails. It has a login method, a path, owners or tokens. The CBOR
// keys are on disk: never reuse one.
type Source struct {
	// Method is the path of a login method, and Mount its UUID, which follows a move. Like Path, they select
	// the credentials that were issued there from Since on. Paths have no final slash.
	Method string `cbor:"1,keyasint,omitempty" json:"method,omitempty"`
	Mount  string `cbor:"2,keyasint,omitempty" json:"mount,omitempty"`
	Path   string `cbor:"3,keyasint,omitempty" json:"path,omitempty"`
	// Owners and Tokens select tokens of any age, and the credentials that these tokens have made
	// from Since on. Tokens is sorted.
	Owners []string `cbor:"4,keyasint,omitempty" json:"owners,omitempty"`
	Tokens []StepID `cbor:"5,keyasint,omitempty" json:"tokens,omitempty"`

	Since Instant `cbor:"6,keyasint,omitempty" json:"since,omitempty,string"`
	// Until, unless it is 0, is the time from which the source is trusted again.
	Until Instant `cbor:"7,keyasint,omitempty" json:"until,omitempty,string"`
	// Spared exempts credentials, with all that they have made.
	Spared []StepID `cbor:"8,keyasint,omitempty" json:"spared,omitempty"`

	// CoversUse extends the source to the use of its credentials from before Since: it also selects
	// the credentials that these have made from Since on; see Line.inHands. The sources of cluster
	// version 8 lack it.
	CoversUse bool `cbor:"9,keyasint,omitempty" json:"covers_use,omitempty"`
	// Logins select the credentials of logins as Path does, but by mount and entity. They therefore
	// match whatever name the user has typed, and wherever the method was mounted.
	Logins []LoginSet `cbor:"10,keyasint,omitempty" json:"logins,omitempty"`
	// Moves are the other paths that Method or Path has or had, because its mount has moved. In a
	// source with Owners, they are the login paths of the owner's accounts.
	Moves []Move `cbor:"11,keyasint,omitempty" json:"moves,omitempty"`
}

// LoginSet stands for the logins of one entity at a method. The CBOR keys are on disk: never reuse one.
type LoginSet struct {
	Mount string `cbor:"1,keyasint" json:"mount"`                     // UUID
	Owner string `cbor:"2,keyasint,omitempty" json:"owner,omitempty"` // "" for all entities
	// Until, unless it is 0, is the time at which the account has left the entity.
	Until Instant `cbor:"3,keyasint,omitempty" json:"until,omitempty,string"`
}

// Move is a further path of a Source. The CBOR keys are on disk: never reuse one.
type Move struct {
	Path string `cbor:"1,keyasint" json:"path"`
	// At is the time from which the path belongs to the source. Older credentials of that path come
	// from an earlier mount, and are not selected.
	At Instant `cbor:"2,keyasint" json:"at,string"`
	// Until, unless it is 0, is the time at which the path stops belonging to the source. Newer
	// credentials of that path come from a later mount, and are not selected.
	Until Instant `cbor:"3,keyasint,omitempty" json:"until,omitempty,string"`
}

// anyTime stands for the time of a step where that must not matter.
const anyTime Instant = math.MaxInt64

func (m *Move) holdsAt(at Instant) bool {
	return at == anyTime || isBetween(at, m.At, m.Until)
}

// isBetween reports whether at is in the period that begins at since and ends before until. The
// period has no end if until is 0.
func isBetween(at, since, until Instant) bool {
	return since <= at && (until == 0 || at < until)
}

// Timeless returns the source without Since and Until.
func (s *Source) Timeless() *Source {
	timeless := *s
	timeless.Since, timeless.Until = 0, 0
	return &timeless
}

// Covers reports whether the credential with that trail descends from the source, and is not spared.
func (s *Source) Covers(t Trail) bool {
	line, _ := s.Match(t)
	return line != nil
}

// Match returns a line that the source covers, and the position of its first step that belongs to the
// source. The line is nil if there is none.
func (s *Source) Match(t Trail) (line Line, position int) {
	for _, l := range t {
		if i := s.find(l); i >= 0 && !s.spares(l) {
			return l, i
		}
	}
	return nil, 0
}

// Undecided reports whether the source does not cover a trail, but might if the trail had not been
// shortened or merged. A spared step does not decide a merged line, because it may belong to
// another rotation than the step of the source.
func (s *Source) Undecided(t Trail) bool {
	return slices.ContainsFunc(t, func(l Line) bool {
		if s.spares(l) && !l.isMerged() {
			return false
		}
		return s.find(l) >= 0 || slices.ContainsFunc(l, func(step Step) bool { return s.MayHideIn(&step) })
	}) && !s.Covers(t)
}

// MayHideIn reports whether a step has lost the facts by which the source selects.
func (s *Source) MayHideIn(step *Step) bool {
	if len(s.Tokens) > 0 {
		return step.Kind == GapStep
	}
	return step.Lossy
}

// StepIn returns the whole step in t of the credential that s.Tokens names. It returns the zero
// Step unless the source names exactly one credential, and t has its whole step.
func (s *Source) StepIn(t Trail) Step {
	for _, l := range t {
		if i := l.indexOfAny(s.Tokens); i >= 0 && len(s.Tokens) == 1 && l[i].Kind != HopStep {
			return l[i]
		}
	}
	return Step{}
}

// SparesAll reports whether each line of a trail passes a spared credential.
func (s *Source) SparesAll(t Trail) bool {
	return len(t) > 0 && !slices.ContainsFunc(t, func(l Line) bool { return !s.spares(l) })
}

func (s *Source) spares(l Line) bool { return l.indexOfAny(s.Spared) >= 0 }

// find returns the position for Match, or -1.
func (s *Source) find(l Line) int {
	for i := range l {
		if s.namesAt(&l[i], l[i].At) && s.inTime(l, i) && !l.followsRotation(i) {
			return i
		}
	}
	return -1
}

// inTime reports whether step i of the line falls between Since and Until: by its creation, or, for
// an older credential, by its use.
func (s *Source) inTime(l Line, i int) bool {
	if s.Until != 0 && l[i].At >= s.Until {
		return false
	}
	if l[i].At >= s.Since {
		return true
	}
	selectsAnyAge := len(s.Owners)+len(s.Tokens) > 0
	if selectsAnyAge && l.usedAt(i) >= s.Since {
		return true
	}
	if !s.CoversUse {
		return false
	}
	// Only what an older credential has made between Since and Until is selected. The older
	// credential itself keeps working, also after Until.
	made := l[i+1 : min(len(l), l.inHands(i)+2)]
	return slices.ContainsFunc(made, func(next Step) bool { return isBetween(next.At, s.Since, s.Until) })
}

// Names reports whether a step belongs to the source, whatever its time. A source covers only
// trails with such a step. Path never selects the step of a root token, so that the holders of the
// unseal keys can always generate one that works.
func (s *Source) Names(step *Step) bool { return s.namesAt(step, anyTime) }

// namesAt is Names with only the moves that hold at a time.
func (s *Source) namesAt(step *Step, at Instant) bool {
	if _, named := slices.BinarySearch(s.Tokens, step.ID); named {
		return true
	}
	if step.Owner != "" && slices.Contains(s.Owners, step.Owner) {
		return true
	}
	if step.Mount != "" && (s.Mount == step.Mount || s.hasLogin(step, at)) {
		return true
	}
	if s.Method != "" {
		return step.isToken() && s.isAt(step, s.Method, at)
	}
	return step.Kind != RootStep && s.isAt(step, s.Path, at)
}

func (s *Source) hasLogin(step *Step, at Instant) bool {
	return slices.ContainsFunc(s.Logins, func(l LoginSet) bool {
		if l.Mount != step.Mount {
			return false
		}
		ofOwner := l.Owner == "" || l.Owner == step.Owner
		inTime := l.Until == 0 || at == anyTime || at < l.Until
		return ofOwner && inTime
	})
}

// isAt reports whether a step is below prefix, the path of the source, or below the path of one of
// the moves that hold at the given time.
func (s *Source) isAt(step *Step, prefix string, at Instant) bool {
	if prefix != "" && step.isBelow(prefix) {
		return true
	}
	return slices.ContainsFunc(s.Moves, func(m Move) bool { return m.holdsAt(at) && step.isBelow(m.Path) })
}

// SplitUserPath returns the two parts of a path such as auth/ldap/login/amy: the path of the mount with
// its final slash, and the name. ok is false for other paths.
func SplitUserPath(loginPath string) (mount, name string, ok bool) {
	folder, name := path.Split(loginPath)
	mount, ok = strings.CutSuffix(folder, "/login/")
	return mount + "/", name, ok && name != "" && strings.HasPrefix(namespace.NameOf(mount), "auth/")
}

// isBelow reports whether the path of the step starts with the whole segments of prefix, or may have done
// so before it was cut.
func (s *Step) isBelow(prefix string) bool {
	if rest, ok := strings.CutPrefix(s.Path, prefix); ok {
		return rest == "" || rest[0] == '/' || rest == cutMark
	}
	return strings.HasSuffix(s.Path, cutMark) && s.Path == cutPath(prefix)
}
