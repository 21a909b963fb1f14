package fsm

import (
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// RenewToken extends a token. DefaultTTL and MaxTTL are those of the mount.
type RenewToken struct {
	Caller     Caller        `cbor:"1,keyasint"`
	Target     Target        `cbor:"2,keyasint"`
	Increment  time.Duration `cbor:"3,keyasint,omitempty"`
	DefaultTTL time.Duration `cbor:"4,keyasint"`
	MaxTTL     time.Duration `cbor:"5,keyasint"`
	// Period and ExplicitMax are the current values of the token's role, 0 without a role.
	Period      time.Duration `cbor:"6,keyasint,omitempty"`
	ExplicitMax time.Duration `cbor:"7,keyasint,omitempty"`
}

func (*RenewToken) Kind() Kind       { return KindRenewToken }
func (c *RenewToken) caller() Caller { return c.Caller }

// stale reports a change of the role or of the mount's TTLs, which determine the new deadline.
func (c *RenewToken) stale(m *Machine, epoch uint64) bool {
	if m.rules.changes.Since(mountKey(tokenMount), epoch) || m.tokens.rotations.changedSince(c.Target.Token, epoch) {
		return true
	}
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		return false
	}
	role := m.tokens.forest.Record(ref).Role
	return role != "" && m.rules.changes.Since(roleKey(role), epoch)
}

// apply follows Vault's CalculateTTL: a period overrides the increment, the increment overrides the
// last granted TTL, and the deadline never exceeds the creation time plus the effective maximum.
func (c *RenewToken) apply(m *Machine, x *applyContext) Result {
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		return refuse(NotFound, refusal.TokenNotFound)
	}
	rec := m.tokens.forest.Record(ref)
	t := TTLRules{
		Increment: c.Increment, TTL: rec.LeaseTTL, Period: rec.Period, ExplicitMax: rec.ExplicitMax,
		Default: c.DefaultTTL, Max: c.MaxTTL, Created: rec.Created,
	}
	if rec.Role != "" {
		t.Period, t.ExplicitMax = c.Period, minNonZero(rec.ExplicitMax, c.ExplicitMax)
	}
	m.adoptions.limitRenewal(&rec, &t, x.at)
	return m.tokens.renew(ref, &rec, t, x)
}

// renew sets the deadline of a live token by the given rules.
func (ts *Tokens) renew(ref forest.Ref, rec *token.Record, t TTLRules, x *applyContext) Result {
	if !rec.Renewable || rec.Deadline == 0 {
		return refuse(Invalid, refusal.NotRenewable)
	}
	if ts.meta.supports(maxLifeVersion) {
		t = t.Bounded()
	}
	g, ok := t.Resolve(x.at)
	if !ok {
		return refuse(Invalid, refusal.PastMaxTTL)
	}
	ts.forest.Renew(ref, g.Until, x.at, g.TTL)
	ts.meta.events.addToken(EventTokenRenewed, "", ts.forest.Token(ref))
	rec.Deadline, rec.Renewed, rec.LeaseTTL = g.Until, x.at, g.TTL
	return Result{Token: rec, Granted: g.TTL, Asked: g.Asked, Max: g.Max}
}
