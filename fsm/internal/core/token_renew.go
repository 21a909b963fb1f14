package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// AmendmentVersion is the cluster version from which the data of a lease or a login can change.
const AmendmentVersion = 10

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

func (*RenewToken) Kind() Kind                 { return KindRenewToken }
func (*RenewToken) Scoped()                    {}
func (*RenewToken) GoingBack(*Machine) Outcome { return TokensHold }
func (c *RenewToken) Sender() Caller           { return c.Caller }

func (c *RenewToken) Price() uint64 {
	if c.Target.Token == c.Caller.Token && !c.Caller.Token.IsZero() {
		return 0
	}
	return 1
}

// Stale reports a change of the role or of the mount's TTLs, which determine the new deadline.
func (c *RenewToken) Stale(m *Machine, epoch uint64) bool {
	in := m.Namespaces.Acting()
	mountChanged := m.Rules.Changes.Since(MountKey(in.Key(TokenMount)), epoch)
	if mountChanged || m.Tokens.Rotations.changedSince(c.Target.Token, epoch) {
		return true
	}
	ref := m.Tokens.FindLive(c.Target)
	if ref == 0 {
		return false
	}
	role := m.Tokens.Forest.Record(ref).Role
	return role != "" && m.Rules.Changes.Since(RoleKey(in.Key(role)), epoch)
}

// Apply follows Vault's CalculateTTL: a period overrides the increment, the increment overrides the
// last granted TTL, and the deadline never exceeds the creation time plus the effective maximum.
func (c *RenewToken) Apply(m *Machine, x *ApplyContext) Result {
	ref := x.ResolveToken(m, c.Target)
	if ref == 0 {
		return Refuse(NotFound, refusal.TokenNotFound)
	}
	rec := m.Tokens.Forest.Record(ref)
	t := TTLRules{
		Increment: c.Increment, TTL: rec.LeaseTTL, Period: rec.Period, ExplicitMax: rec.ExplicitMax,
		Default: c.DefaultTTL, Max: c.MaxTTL, Created: rec.Created,
	}
	if rec.Role != "" {
		t.Period = c.Period
		t.ExplicitMax = MinNonZero(rec.ExplicitMax, c.ExplicitMax)
	}
	for _, limit := range m.Hooks.LimitRenewal {
		t = limit(m, rec, t)
	}
	return m.Tokens.renew(ref, &rec, t, "", x)
}

// renew sets the deadline of a live token by the given rules. loginData, if set, replaces the
// token's Login.Data; see Renewal.Data.
func (ts *Tokens) renew(ref forest.Ref, rec *token.Record, t TTLRules, loginData string, x *ApplyContext) Result {
	if !rec.Renewable || rec.Deadline == 0 {
		return Refuse(Invalid, refusal.NotRenewable)
	}
	if ts.Meta.Supports(MaxLifeVersion) {
		t = t.Bounded()
	}
	g, ok := t.Resolve(x.At)
	if !ok {
		return Refuse(Invalid, refusal.PastMaxTTL)
	}
	if loginData != "" && ts.Meta.Supports(AmendmentVersion) {
		rec.Login.Data = loginData
		if r, ok := ts.CheckRoom(rec); !ok {
			return r
		}
		ts.Forest.SetLoginData(ref, loginData)
	}
	ts.Forest.Renew(ref, g.Until, x.At, g.TTL)
	ts.Meta.Events.AddToken(EventTokenRenewed, "", ts.Forest.Token(ref))
	rec.Deadline = g.Until
	rec.Renewed = x.At
	rec.LeaseTTL = g.TTL
	return Result{Token: rec, Granted: g.TTL, Asked: g.Asked, Max: g.Max}
}
