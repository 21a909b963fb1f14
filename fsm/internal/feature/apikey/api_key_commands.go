package apikey

import (
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/token"
)

// RotateToken gives a token a new key and empties its cubbyhole, which only the former key can
// decrypt. The proposer has checked that the caller may hold the token.
type RotateToken struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Target token.Accessor `cbor:"2,keyasint"`
	Key    token.Hash     `cbor:"3,keyasint"`
	Hint   token.Hint     `cbor:"4,keyasint,omitempty"`
	// OverlapEnd is the time until which the replaced key works. The proposer chooses it, because it
	// renders the response in advance. 0 ends all earlier keys at once.
	OverlapEnd token.Instant `cbor:"5,keyasint,omitempty"`
	// Reissue replaces the key of a rotation whose overlap is running, and leaves the overlap as it is.
	Reissue bool `cbor:"6,keyasint,omitempty"`
}

func (*RotateToken) Kind() core.Kind                      { return KindRotateToken }
func (*RotateToken) Scoped()                              {}
func (*RotateToken) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }
func (c *RotateToken) Sender() core.Caller                { return c.Caller }
func (*RotateToken) Traits() core.Traits                  { return core.Traits{NeedsStoredCaller: true} }
func (*RotateToken) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

func (*RotateToken) Needs() core.Requirement {
	return core.Since(core.KeyVersion, refusal.KeysUnsupported)
}

// Stale reports a change of the token's role, which gave the prefix and the caller's permission.
func (c *RotateToken) Stale(m *core.Machine, epoch uint64) bool {
	ref := m.Tokens.FindLive(core.Target{Accessor: c.Target})
	if ref == 0 {
		return false
	}
	name := m.Tokens.Forest.Record(ref).Role
	return name != "" && m.Rules.Changes.Since(core.RoleKey(name), epoch)
}

func (c *RotateToken) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	ts := &m.Tokens
	ref := x.ResolveToken(m, core.Target{Accessor: c.Target})
	if ref == 0 {
		return core.Refuse(core.NotFound, refusal.TokenNotFound)
	}
	rec := ts.Forest.Record(ref)
	if x.Caller != 0 { // the caller obtains the new key
		if err := rec.Constraints.CheckWithin(ts.Forest.Token(x.Caller).Constraints()); err != nil {
			return core.RefuseFor(core.Invalid, err)
		}
	}
	if m.Meta.Supports(core.WholeIncidentVersion) && x.Caller != 0 && x.Caller != ref {
		// An older login of a source may work, and a key that it obtained after the ending would outlast the incident.
		if locks := ts.ContainmentsOf(ts.Forest.Token(x.Caller).Trail().Then(token.Step{At: x.At})); len(locks) > 0 {
			return core.Refuse(core.Invalid, refusal.SourceContained, locks[0].Name)
		}
	}
	rec.Hint = c.Hint
	if m.Meta.Supports(core.LineageVersion) && x.Caller != 0 {
		rec.Login.Issuers = rec.Login.IssuersWith(ts.Forest.Token(x.Caller).Login())
	}
	last := ts.Rotations.Of(rec.Hash)
	if r, ok := c.check(m, &rec, last); !ok {
		return r
	}
	// scope: the rotation names only the resolved token and its keys.
	next := c.after(last, &rec, ref == x.Caller)
	if !m.Meta.Supports(core.LineageVersion) {
		next.Origin = token.Hash{}
	}
	if ts.Rotations.LineageTaken(&next) {
		return core.Refuse(core.Invalid, refusal.DuplicateTokenID)
	}
	m.Rules.Epoch++
	// scope: the key is new.
	next.Key, next.At, next.Epoch = c.Key, x.At, m.Rules.Epoch
	ts.Rotations.Put(next)
	ts.Forest.SetRotated(ref, c.Hint, rec.Login.Issuers)
	if m.Meta.Supports(core.OriginVersion) && x.Caller != 0 && x.Caller != ref {
		makers := ts.Forest.Token(ref).Makers().RotatedBy(ts.Forest.Token(x.Caller).Trail(), rec.Step().ID, x.At)
		ts.Forest.SetOrigin(ref, ts.Shorten(makers).Pack())
	}
	for _, hook := range m.Hooks.KeyReplaced {
		hook(m, rec.Hash)
	}
	cause := core.CauseRequest
	if ref == x.Caller {
		cause = core.CauseSelf
	}
	m.Meta.Events.AddKeyChange(core.EventTokenRotated, cause, ts.Forest.Token(ref))
	return core.Result{}
}

// after returns the rotation of rec that follows last, which may be nil.
func (c *RotateToken) after(last *core.Rotation, rec *token.Record, bySelf bool) core.Rotation {
	next := core.Rotation{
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
func (c *RotateToken) check(m *core.Machine, rec *token.Record, last *core.Rotation) (r core.Result, ok bool) {
	ts := &m.Tokens
	switch overlaps := last.Overlaps(ts.Meta.At); {
	case core.IsWrapping(rec):
		r = core.Refuse(core.Invalid, refusal.WrappingTokenRotated)
	case rec.IsTicket():
		r = core.Refuse(core.Invalid, refusal.TicketRotated)
	case rec.UseLimited() && rec.UsesLeft == 0:
		r = core.Refuse(core.Invalid, refusal.RotationWithLastUse)
	case c.Reissue && !overlaps:
		r = core.Refuse(core.Invalid, refusal.ReissueWithoutOverlap)
	case !c.Reissue && overlaps && c.OverlapEnd != 0:
		end := m.Calendar().Time(last.PreviousEnd)
		r = core.Refuse(core.Invalid, refusal.OverlapRunning, end.Format(time.RFC3339))
	// scope: a new key must be unique in the cluster.
	case c.Key.IsZero() || ts.Forest.Find(c.Key) != 0 || ts.Rotations.Of(c.Key) != nil:
		r = core.Refuse(core.Invalid, refusal.DuplicateTokenID)
	default:
		if r, ok = ts.CheckHint(c.Hint); ok {
			return ts.CheckRoom(rec)
		}
	}
	return r, false
}

// CustomerKeys visits the living keys of the roles that issue keys for customers, until visit returns
// false. hasIssuersEntity reports that a key has the entity of its parent.
func CustomerKeys(
	f *core.Frozen, now token.Instant, visit func(key *token.Record, ro role.Role, hasIssuersEntity bool) bool,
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
	view := f.Forest().LiveView(max(f.Header().At, now))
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
