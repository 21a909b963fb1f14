package core

import (
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// RevokeKey revokes the token that a key stands for; Result.Count is then 1. An unknown key is no error.
//
// For a key that a rotation has replaced, the command only ends the overlap, with one exception. If
// the token has rotated itself since, and another caller revokes the old key, the token is revoked.
// A thief of the old key may have made that rotation, and then holds the present key.
type RevokeKey struct {
	Caller Caller     `cbor:"1,keyasint,omitzero"`
	Key    token.Hash `cbor:"2,keyasint"`
	// Leaked marks a leak report, which anyone who has found the key may send. It has an effect only
	// if AcceptsLeakReport holds.
	Leaked bool `cbor:"3,keyasint,omitempty"`
	// Lineage is as in Target.
	Lineage token.Lineage `cbor:"4,keyasint,omitzero"`
}

func (*RevokeKey) Kind() Kind       { return KindRevokeKey }
func (*RevokeKey) Scoped()          {}
func (c *RevokeKey) Sender() Caller { return c.Caller }
func (*RevokeKey) Traits() Traits   { return Traits{RevokesOthers: true} }

func (*RevokeKey) Needs() Requirement { return Since(KeyVersion, refusal.KeysUnsupported) }

func (c *RevokeKey) Apply(m *Machine, x *ApplyContext) Result {
	ts := &m.Tokens
	cause := CauseRequest
	if c.Leaked {
		cause = causeLeaked
	}
	switch ref, replaced := x.ResolveKey(m, c.Key); {
	case ref == 0 || (c.Leaked && !m.AcceptsLeakReport(ts.Forest.Token(ref).Hash(), x.At)):
	case !replaced.OutlivesKey(c.Caller.Token):
		m.RevokeTree(ref, cause)
		return Result{Count: 1}
	case replaced.Overlaps(x.At) && (c.Key == replaced.Previous || !replaced.BySelf):
		// A token that revokes one of its older keys keeps the overlap that it has begun since.
		ended := *replaced
		m.Rules.Epoch++
		ended.PreviousEnd, ended.Epoch = 0, m.Rules.Epoch
		ts.Rotations.Put(ended)
		m.Meta.Events.AddKeyChange(EventKeyRevoked, cause, ts.Forest.Token(ref))
	}
	return Result{}
}

func (c *RevokeKey) GoingBack(*Machine) Outcome {
	return TokensHold.By(func(p Past) { p.RevokeRevivedKey(*c) })
}

// TokenOfRevokedKey returns the Record.Hash of the token that RevokeKey acts on. replaced is the
// rotation of that token if key is not its present key.
func (m *Machine) TokenOfRevokedKey(key token.Hash, now token.Instant) (h token.Hash, replaced *Rotation) {
	h, overlapEnd := m.Tokens.Rotations.Resolve(key, now)
	_, alive := m.Lookup(h, now)
	if overlapEnd != 0 || (!alive && m.Meta.Supports(LineageVersion)) {
		if r := m.Tokens.Rotations.Replaced(key, now); r != nil {
			return r.Token, r
		}
	}
	return h, nil
}

// OutlivesKey reports whether the token stays alive if caller revokes a key that r has replaced; see
// RevokeKey. r may be nil.
func (r *Rotation) OutlivesKey(caller token.Hash) bool {
	return r != nil && (!r.BySelf || caller == r.Token)
}

// AcceptsLeakReport reports whether the token h is alive, and anyone may revoke it with its key. A
// bound token is exempt: a copy of its key gives no access, so the copy must not give the power to
// cause an outage either.
func (m *Machine) AcceptsLeakReport(h token.Hash, now token.Instant) bool {
	rec, alive := m.Lookup(h, now)
	ro, _ := m.Rules.Role(rec.Role)
	isLiveKey := alive && rec.Hint != ""
	return isLiveKey && !ro.KeyDisableLeakReports && rec.Constraints.Binding().IsZero()
}

// OutlivesKey reports whether the token stays alive if caller revokes its key; see RevokeKey.
//
// Deprecated: Use Machine.TokenOfRevokedKey and Rotation.OutlivesKey, which also know earlier keys.
func (t Rotations) OutlivesKey(key, caller token.Hash) bool {
	r := t.Of(key)
	return r.OutlivesKey(caller) && key != r.Key
}
