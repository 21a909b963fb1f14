package token

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// StepKind is the kind of a Step. The texts are on disk and in audit records.
type StepKind string

// The kinds of steps.
const (
	LoginStep       StepKind = "login" // the service or batch token of a login
	RootStep        StepKind = "root"  // a root token that no token has made
	TokenStep       StepKind = "token"
	BatchStep       StepKind = "batch"
	WrappingStep    StepKind = "wrapping"
	SecretIDStep    StepKind = "secret_id"
	CertificateStep StepKind = "certificate"
	JWTStep         StepKind = "identity_token"
	LeaseStep       StepKind = "lease"
	RotationStep    StepKind = "rotation" // the previous step has received a key for the next one
	UnknownStep     StepKind = "unknown"  // a maker that was not recorded
	HopStep         StepKind = "hop"      // a step of which only the ID and the time are left
	GapStep         StepKind = "gap"      // omitted steps, with the time of the first one
	MergeStep       StepKind = "merge"    // starts each of the lines that were merged into one
)

// Step describes one credential of a Line by values that never change.
type Step struct {
	Kind  StepKind
	ID    StepID
	At    Instant // of its creation
	Path  string  // of the request that made it; see NewStep
	Owner string  // the entity for which a token counts
	Mount string  // the UUID of the method of a login

	// Lossy marks a hop or a gap with a path, owner or mount that no other step of the line repeats.
	Lossy bool
}

// StepID names a credential in a Trail. It is a digest that is too short to reveal an accessor, so
// audit devices record it in clear.
type StepID uint64

// StepIDOf returns the ID of the credential with an accessor, or with another name that Grove has
// generated. It is FNV-1a, which suffices because no holder chooses these names.
func StepIDOf[T ~string | ~[]byte](name T) StepID {
	id := StepID(14695981039346656037)
	for i := range len(name) {
		id = (id ^ StepID(name[i])) * 1099511628211
	}
	return id
}

func (id StepID) appendTo(b []byte) []byte {
	return hex.AppendEncode(b, binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(id)))
}

// String returns 16 hexadecimal digits.
func (id StepID) String() string { return string(id.appendTo(nil)) }

// MarshalText returns the digits of String.
func (id StepID) MarshalText() ([]byte, error) { return id.appendTo(nil), nil }

// UnmarshalText is the inverse of MarshalText.
func (id *StepID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	if err != nil || len(text) != 16 {
		return fmt.Errorf("ID %.32q: want 16 hexadecimal digits", text)
	}
	*id = StepID(n)
	return nil
}

// A path is cut after maxStepPath bytes or before a character that an Origin cannot hold. It then
// ends with cutMark.
const (
	maxStepPath = 128
	cutMark     = "…"
)

// NewStep returns the step of a credential that a request to path has made.
func NewStep(kind StepKind, id StepID, at Instant, path string) Step {
	return Step{Kind: kind, ID: id, At: at, Path: cutPath(path)}
}

func cutPath(path string) string {
	for i, c := range path {
		if i >= maxStepPath || c < ' ' || c == utf8.RuneError {
			return path[:i] + cutMark
		}
	}
	return path
}

// Step returns the step of a service token with this Login.
func (l *Login) Step(id StepID, created Instant, path string, hasPolicy func(string) bool) Step {
	s := NewStep(TokenStep, id, created, path)
	s.Mount, s.Owner = l.Mount, l.Owner()
	switch {
	case l.Mount != "":
		s.Kind = LoginStep
	case hasPolicy("response-wrapping"):
		s.Kind = WrappingStep
	case !strings.HasPrefix(path, "auth/token/create") && hasPolicy("root"):
		s.Kind = RootStep
	}
	return s
}

// Step returns the step of the token. A batch token has no accessor, so its time and names identify it.
func (r *Record) Step() Step {
	s := r.Login.Step(StepIDOf(r.Accessor), r.Created, r.Path, r.HasPolicy)
	if r.Type == Batch {
		s.ID = StepIDOf(r.Path + r.DisplayName + s.Owner + strconv.FormatInt(int64(r.Created), 10))
		if s.Kind != LoginStep {
			s.Kind = BatchStep
		}
	}
	return s
}

// isToken reports whether the step is a token that was issued at the step's path. A wrapping token
// does not count, because it only has the path of the response that it wraps.
func (s *Step) isToken() bool {
	return s.Kind == LoginStep || s.Kind == TokenStep || s.Kind == BatchStep
}
