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

// KeyRightsVersion is the cluster version from which SwitchAPIKeys and Role.KeyActsForCreator exist,
// and each key of an import costs a unit of its caller's budget.
const KeyRightsVersion = 7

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

func (*RotateToken) needs() requirement { return requirement{KeyVersion, refusal.KeysUnsupported} }

// stale reports a change of the token's role, which gave the prefix and the caller's permission.
func (c *RotateToken) stale(m *Machine, epoch uint64) bool {
	ref := m.tokens.findLive(Target{Accessor: c.Target})
	if ref == 0 {
		return false
	}
	name := m.tokens.forest.Record(ref).Role
	return name != "" && m.rules.changes.Since(roleKey(name), epoch)
}

func (c *RotateToken) apply(m *Machine, x *applyContext) Result {
	ts := &m.tokens
	ref := ts.findLive(Target{Accessor: c.Target})
	if ref == 0 {
		return refuse(NotFound, refusal.TokenNotFound)
	}
	rec := ts.forest.Record(ref)
	rec.Hint = c.Hint
	if m.meta.supports(LineageVersion) && x.caller != 0 {
		rec.Login.Issuers = rec.Login.IssuersWith(ts.forest.Token(x.caller).Login())
	}
	last := ts.rotations.Of(rec.Hash)
	if r, ok := c.check(ts, &rec, last); !ok {
		return r
	}
	next := c.after(last, &rec, ref == x.caller)
	if !m.meta.supports(LineageVersion) {
		next.Origin = token.Hash{}
	}
	if ts.rotations.lineageTaken(&next) {
		return refuse(Invalid, refusal.DuplicateTokenID)
	}
	m.rules.epoch++
	next.Key, next.At, next.Epoch = c.Key, x.at, m.rules.epoch
	ts.rotations.put(next)
	ts.forest.SetRotated(ref, c.Hint, rec.Login.Issuers)
	m.cubbyholes.removeToken(rec.Hash)
	cause := causeRequest
	if ref == x.caller {
		cause = causeSelf
	}
	m.meta.events.addKeyChange(EventTokenRotated, cause, ts.forest.Token(ref))
	return Result{}
}

// after returns the rotation of rec that follows last, which may be nil.
func (c *RotateToken) after(last *Rotation, rec *token.Record, bySelf bool) Rotation {
	next := Rotation{
		Token: rec.Hash, Previous: rec.Hash, PreviousEnd: c.OverlapEnd, BySelf: bySelf, Limited: rec.UseLimited(),
	}
	if last != nil {
		next.Previous = last.Key
	}
	switch {
	case c.Reissue:
		next.Previous, next.PreviousEnd, next.BySelf, next.Origin = last.Previous, last.PreviousEnd, last.BySelf &&
			bySelf, last.Origin
	case bySelf:
		next.Origin = last.OriginAfter(next.Previous)
	case last != nil && last.BySelf:
		next.Origin = last.Origin
	}
	return next
}

// check returns a refusal and false if rec, whose last rotation may be nil, cannot get the key.
func (c *RotateToken) check(ts *Tokens, rec *token.Record, last *Rotation) (r Result, ok bool) {
	switch overlaps := last.Overlaps(ts.meta.at); {
	case isWrapping(rec):
		r = refuse(Invalid, refusal.WrappingTokenRotated)
	case rec.UseLimited() && rec.UsesLeft == 0:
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
	case !ts.meta.supports(KeyVersion):
		return refuse(Invalid, refusal.KeysUnsupported, KeyVersion), false
	case !h.Valid():
		return refuse(Invalid, refusal.InvalidKeyPrefix), false
	}
	return r, true
}

// checkKeyFields returns a refusal and false if the cluster cannot store the role's fields for keys.
func (md *metadata) checkKeyFields(ro *role.Role) (r Result, ok bool) {
	switch {
	case ro.HasKeyFields() && !md.supports(KeyVersion):
		return refuse(Invalid, refusal.KeysUnsupported, KeyVersion), false
	case ro.KeyActsForCreator && !md.supports(KeyRightsVersion):
		return refuse(Invalid, refusal.KeysUnsupported, KeyRightsVersion), false
	case (ro.KeyPlan != "" || ro.KeyKnownCustomersOnly) && !md.supports(CustomerVersion):
		return refuse(Invalid, refusal.CustomersUnsupported, CustomerVersion), false
	case ro.KeyPrefix != "" && !ro.KeyPrefix.Valid():
		return refuse(Invalid, refusal.InvalidKeyPrefix), false
	}
	return r, true
}

// withholdIssuer takes the entity that a customer's key has inherited from its creator. The key still
// counts for that entity. asked is the entity in the command, which then is that of an alias.
func (m *Machine) withholdIssuer(rec *token.Record, asked string) {
	if rec.Role == "" || asked != "" || rec.Login.Entity == "" {
		return
	}
	if ro, _ := m.rules.Role(rec.Role); ro.IssuesCustomerKeys() && m.Enforces(SwitchAPIKeys) {
		rec.Login = rec.Login.ForOrphan()
	}
}

// CustomerKeys visits the living keys of the roles that issue keys for customers, until visit returns
// false. hasIssuersEntity reports that a key has the entity of its parent.
func (f *Frozen) CustomerKeys(
	now token.Instant, visit func(key *token.Record, ro role.Role, hasIssuersEntity bool) bool,
) {
	roles := map[string]role.Role{}
	for name, ro := range f.Roles {
		if ro.IssuesCustomerKeys() {
			roles[name] = ro
		}
	}
	if len(roles) == 0 {
		return
	}
	view := f.forest().LiveView(max(f.header.At, now))
	for ref := range view.Tokens {
		if rec := view.Record(ref); rec.Orphan() && roles[rec.Role].Name != "" && !visit(&rec, roles[rec.Role], false) {
			return
		}
	}
	for child, parent := range view.ChildrenInOrder() {
		rec := view.Record(child)
		if ro, ok := roles[rec.Role]; ok &&
			!visit(&rec, ro, rec.Login.Entity != "" && rec.Login.Entity == view.Record(parent).Login.Entity) {
			return
		}
	}
}

// RevokeKey revokes the token that a key stands for; Result.Count is then 1. For a replaced key it
// only ends the overlap, unless the present key descends from it through rotations of the token itself
// and another caller revokes it: a thief may then hold the present key. An unknown key is no error.
type RevokeKey struct {
	Caller Caller     `cbor:"1,keyasint,omitzero"`
	Key    token.Hash `cbor:"2,keyasint"`
	// Leaked marks the report of a stranger, which has an effect only if AcceptsLeakReport holds.
	Leaked bool `cbor:"3,keyasint,omitempty"`
	// Lineage is as in Target.
	Lineage token.Lineage `cbor:"4,keyasint,omitzero"`
}

func (*RevokeKey) Kind() Kind       { return KindRevokeKey }
func (c *RevokeKey) caller() Caller { return c.Caller }
func (*RevokeKey) traits() traits   { return traits{revokesOthers: true} }

func (*RevokeKey) needs() requirement { return requirement{KeyVersion, refusal.KeysUnsupported} }

func (c *RevokeKey) apply(m *Machine, x *applyContext) Result {
	ts, cause := &m.tokens, causeRequest
	if c.Leaked {
		cause = causeLeaked
	}
	hash, replaced := m.TokenOfRevokedKey(c.Key, x.at)
	switch ref := ts.findLive(Target{Token: hash}); {
	case ref == 0 || c.Leaked && !m.AcceptsLeakReport(hash, x.at):
	case !replaced.OutlivesKey(c.Caller.Token):
		m.oweIfAdopted(ref)
		ts.endTree(ref, EventTokenRevoked, cause)
		return Result{Count: 1}
	case replaced.Overlaps(x.at) && (c.Key == replaced.Previous || !replaced.BySelf):
		// A token that revokes one of its older keys keeps the overlap that it has begun since.
		ended := *replaced
		m.rules.epoch++
		ended.PreviousEnd, ended.Epoch = 0, m.rules.epoch
		ts.rotations.put(ended)
		m.meta.events.addKeyChange(EventKeyRevoked, cause, ts.forest.Token(ref))
	}
	return Result{}
}

// TokenOfRevokedKey returns the Record.Hash of the token that RevokeKey acts on. replaced is the
// rotation of that token if key is not its present key.
func (m *Machine) TokenOfRevokedKey(key token.Hash, now token.Instant) (h token.Hash, replaced *Rotation) {
	h, overlapEnd := m.tokens.rotations.Resolve(key, now)
	_, alive := m.Lookup(h, now)
	if overlapEnd != 0 || !alive && m.meta.supports(LineageVersion) {
		if r := m.tokens.rotations.Replaced(key, now); r != nil {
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

// AcceptsLeakReport reports whether the token h is alive, and anyone may revoke it with its key.
func (m *Machine) AcceptsLeakReport(h token.Hash, now token.Instant) bool {
	rec, alive := m.Lookup(h, now)
	ro, _ := m.rules.Role(rec.Role)
	return alive && rec.Hint != "" && !ro.KeyDisableLeakReports
}
