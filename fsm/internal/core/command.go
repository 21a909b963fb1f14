package core

import "github.com/tokengrove/grove/fsm/token"

// Command is one change of the state. It is plain data: the proposer has generated everything that
// is random or comes from a clock.
type Command interface {
	Kind() Kind
	// Apply changes the state. It runs on the machine's only writer and must be deterministic. It
	// returns a refusal as a Result and never panics for one.
	Apply(m *Machine, c *ApplyContext) Result
	// GoingBack declares what a restore to an earlier moment does to the command. before is the state just
	// before the command, and is only read.
	GoingBack(before *Machine) Outcome
}

// Caller is the token that a command is authorised by. In the same step as the effect, Apply checks
// that the token is alive and that nothing relevant has changed since Epoch, and charges one use of
// a use-limited token. The zero Caller is the system itself (expiry, sessions, login).
type Caller struct {
	Token token.Hash `cbor:"1,keyasint,omitzero"`
	Epoch uint64     `cbor:"2,keyasint,omitempty"`
}

// Target names a token by its hash or its accessor.
type Target struct {
	Token    token.Hash     `cbor:"1,keyasint,omitzero"`
	Accessor token.Accessor `cbor:"2,keyasint,omitempty"`
	// Lineage is set if Token is a key that the proposer's state did not know, and names the lineage
	// to which that key may belong. It has no effect in Apply. A Rewind uses it to find the token in
	// an earlier state. Since ArchiveVersion.
	Lineage token.Lineage `cbor:"3,keyasint,omitzero"`
}

// IsZero reports whether c has neither a token nor an epoch.
func (c *Caller) IsZero() bool { return *c == Caller{} }

// SetIfPresent copies the optional field to of a command into dst, unless the field is nil.
func SetIfPresent[T any](dst, to *T) {
	if to != nil {
		*dst = *to
	}
}
