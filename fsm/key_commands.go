package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// KeyVersion is the cluster version from which roles have the fields of API keys, tokens have
// hints, and RotateToken and RevokeKey are accepted.
const KeyVersion = 6

// The events of keys.
const (
	EventTokenRotated EventType = "token.rotated"
	// EventKeyRevoked ends an overlap early. The token lives on with its new key.
	EventKeyRevoked EventType = "token.key_revoked"
)

// The causes in the events of keys.
const (
	causeSelf   = "self"
	causeLeaked = "leaked"
	causeKey    = "key"
)

// addKeyChange adds an event that changes the end of a key. A renewal follows it, because the caches
// of clients, those of earlier releases included, drop their decisions about a renewed token.
func (es *entryEvents) addKeyChange(typ EventType, cause string, t forest.Token) {
	es.addToken(typ, cause, t)
	es.addToken(EventTokenRenewed, causeKey, t)
}

// RotateToken gives a token a new key and empties its cubbyhole, which only the former key can
// decrypt. The proposer has checked that the caller may hold the token.
type RotateToken struct {
	Caller Caller         `cbor:"1,keyasint"`
	Target token.Accessor `cbor:"2,keyasint"`
	Key    token.Hash     `cbor:"3,keyasint"`
	Hint   token.Hint     `cbor:"4,keyasint,omitempty"`
	// OverlapEnd is the time until which the replaced key works. The proposer chooses it, because it
	// renders the response in advance. 0 ends all earlier keys at once.
	OverlapEnd token.Instant `cbor:"5,keyasint,omitempty"`
	// Reissue replaces the key of a rotation whose overlap is running, and leaves the overlap as it is.
	Reissue bool `cbor:"6,keyasint,omitempty"`
}

func (*RotateToken) Kind() Kind             { return KindRotateToken }
func (c *RotateToken) caller() Caller       { return c.Caller }
func (*RotateToken) traits() traits         { return traits{needsStoredCaller: true} }
func (*RotateToken) growth(*Machine) growth { return ordinaryGrowth }

// stale reports a change of the token's role, which gave the prefix and the caller's permission.
func (c *RotateToken) stale(m *Machine, epoch uint64) bool {
	ref := m.tokens.findLive(Target{Accessor: c.Target})
	if ref == 0 {
		return false
	}
	name := m.tokens.forest.Record(ref).Role
	return name != "" && m.rules.changes.changedSince(roleKey(name), epoch)
}

func (c *RotateToken) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	ref := ts.findLive(Target{Accessor: c.Target})
	switch {
	case m.meta.version < KeyVersion:
		return refuse(Invalid, refusal.KeysUnsupported, KeyVersion)
	case ref == 0:
		return refuse(NotFound, refusal.TokenNotFound)
	}
	rec := ts.forest.Record(ref)
	rec.Hint = c.Hint
	last := ts.rotations.Of(rec.Hash)
	if r, ok := c.check(ts, &rec, last); !ok {
		return r
	}
	next := Rotation{Token: rec.Hash, Previous: rec.Hash, PreviousEnd: c.OverlapEnd, BySelf: ref == x.caller, Limited: rec.Limited()}
	switch {
	case c.Reissue:
		next.Previous, next.PreviousEnd, next.BySelf = last.Previous, last.PreviousEnd, last.BySelf && next.BySelf
	case last != nil:
		next.Previous = last.Key
	}
	m.rules.epoch++
	next.Key, next.At, next.Epoch = c.Key, x.at, m.rules.epoch
	ts.rotations.put(next)
	ts.forest.SetHint(ref, c.Hint)
	m.cubbyholes.removeToken(rec.Hash)
	cause := causeRequest
	if ref == x.caller {
		cause = causeSelf
	}
	m.meta.events.addKeyChange(EventTokenRotated, cause, ts.forest.Token(ref))
	return Result{}
}

// check returns a refusal and false if rec, whose last rotation may be nil, cannot get the key.
func (c *RotateToken) check(ts *Tokens, rec *token.Record, last *Rotation) (r Result, ok bool) {
	switch overlaps := last.Overlaps(ts.meta.at); {
	case isWrapping(rec):
		r = refuse(Invalid, refusal.WrappingTokenRotated)
	case rec.Limited() && rec.UsesLeft == 0:
		r = refuse(Invalid, refusal.RotationWithLastUse)
	case c.Reissue && !overlaps:
		r = refuse(Invalid, refusal.ReissueWithoutOverlap)
	case !c.Reissue && overlaps && c.OverlapEnd != 0:
		r = refuse(Invalid, refusal.OverlapRunning, last.PreviousEnd.Time().Format(time.RFC3339))
	case c.Key.IsZero() || ts.forest.Find(c.Key) != 0 || ts.rotations.Of(c.Key) != nil:
		r = refuse(Invalid, refusal.DuplicateTokenID)
	default:
		if r, ok = ts.checkHint(c.Hint); ok {
			return ts.checkRoom(rec)
		}
	}
	return r, false
}

// checkHint returns a refusal and false if no token can have the hint.
func (ts *Tokens) checkHint(h token.Hint) (r Result, ok bool) {
	switch {
	case h == "":
	case ts.meta.version < KeyVersion:
		return refuse(Invalid, refusal.KeysUnsupported, KeyVersion), false
	case !h.Valid():
		return refuse(Invalid, refusal.InvalidKeyPrefix), false
	}
	return r, true
}

// checkKeyFields returns a refusal and false if the cluster cannot store the role's fields for keys.
func (md *metadata) checkKeyFields(ro *role.Role) (r Result, ok bool) {
	switch {
	case ro.HasKeyFields() && md.version < KeyVersion:
		return refuse(Invalid, refusal.KeysUnsupported, KeyVersion), false
	case ro.KeyPrefix != "" && !ro.KeyPrefix.Valid():
		return refuse(Invalid, refusal.InvalidKeyPrefix), false
	}
	return r, true
}

// RevokeKey revokes the token that a key stands for; Result.Count is then 1. For a previous key it
// only ends the overlap, unless that key has rotated itself and is revoked by another caller: a
// thief may then hold the new key. An unknown key is no error.
type RevokeKey struct {
	Caller Caller     `cbor:"1,keyasint,omitzero"`
	Key    token.Hash `cbor:"2,keyasint"`
	// Leaked marks the report of a stranger, which has an effect only if AcceptsLeakReport holds.
	Leaked bool `cbor:"3,keyasint,omitempty"`
}

func (*RevokeKey) Kind() Kind       { return KindRevokeKey }
func (c *RevokeKey) caller() Caller { return c.Caller }
func (*RevokeKey) traits() traits   { return traits{revokesOthers: true} }

func (c *RevokeKey) apply(m *Machine, x *applyContext) Result {
	if m.meta.version < KeyVersion {
		return refuse(Invalid, refusal.KeysUnsupported, KeyVersion)
	}
	ts, cause := &m.tokens, causeRequest
	if c.Leaked {
		cause = causeLeaked
	}
	hash, _ := ts.rotations.Resolve(c.Key, x.at)
	switch ref := ts.findLive(Target{Token: hash}); {
	case ref == 0 || c.Leaked && !m.AcceptsLeakReport(hash, x.at):
	case ts.rotations.OutlivesKey(c.Key, c.Caller.Token):
		ended := *ts.rotations.Of(hash)
		m.rules.epoch++
		ended.PreviousEnd, ended.Epoch = 0, m.rules.epoch
		ts.rotations.put(ended)
		m.meta.events.addKeyChange(EventKeyRevoked, cause, ts.forest.Token(ref))
	default:
		ts.endTree(ref, EventTokenRevoked, cause)
		return Result{Count: 1}
	}
	return Result{}
}

// OutlivesKey reports whether the token stays alive if caller revokes its key; see RevokeKey.
func (t Rotations) OutlivesKey(key, caller token.Hash) bool {
	r := t.Of(key)
	return r != nil && key != r.Key && (!r.BySelf || caller == r.Token)
}

// AcceptsLeakReport reports whether the token h is alive, and anyone may revoke it with its key.
func (m *Machine) AcceptsLeakReport(h token.Hash, now token.Instant) bool {
	rec, alive := m.Lookup(h, now)
	ro, _ := m.rules.Role(rec.Role)
	return alive && rec.Hint != "" && !ro.KeyDisableLeakReports
}

// stale reports that the key which names the target may stand for something else by now.
func (c *RevokeToken) stale(m *Machine, epoch uint64) bool {
	return m.tokens.rotations.changedSince(c.Target.Token, epoch)
}

// stale is that of RevokeToken.
func (c *RevokeOrphan) stale(m *Machine, epoch uint64) bool {
	return m.tokens.rotations.changedSince(c.Target.Token, epoch)
}
