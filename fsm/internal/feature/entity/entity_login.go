package entity

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// EntityLogin is a login from IdentityVersion on. In one step, Apply writes the storage of the login
// method, creates or updates the entity with its alias and groups, and creates the token. Without
// Transact.Login it stores no token, like BatchLogin.
//
// The result is Stale unless the entity and its policies are those that the proposer expects. Of
// several simultaneous first logins, one thus creates the entity, and the others find it when they
// are proposed again.
type EntityLogin struct {
	Transact core.Transact  `cbor:"1,keyasint"`
	Claim    identity.Claim `cbor:"2,keyasint"`
	Alias    string         `cbor:"3,keyasint,omitempty"` // as in BatchLogin, if there is no token
}

func (*EntityLogin) Kind() core.Kind       { return KindEntityLogin }
func (*EntityLogin) Scoped()               {}
func (*EntityLogin) Traits() core.Traits   { return core.Traits{Prechecks: true} }
func (c *EntityLogin) Sender() core.Caller { return c.Transact.Caller }

func (c *EntityLogin) Conflicts(m *core.Machine) bool { return c.Transact.Conflicts(m) }

// Growth gives an administrator the same reserve by the policies of a group as by the token's own.
func (c *EntityLogin) Growth(m *core.Machine) core.Growth {
	byIdentity := m.GrowthOfHolder(func(match func(string) bool) bool {
		return slices.ContainsFunc(c.Claim.Policies, match)
	})
	switch own := c.Transact.Growth(m); {
	case own != core.NoGrowth:
		return max(own, byIdentity)
	case !c.Claim.NewAlias.IsZero():
		return byIdentity
	}
	return core.NoGrowth
}

func (c *EntityLogin) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	t := &c.Transact
	mt, _, _ := x.ResolveMount(m, t.Mount, t.UUID)
	if mt.Accessor != c.Claim.Mount || t.Login != nil && t.Login.Token.Login.Entity != c.Claim.Entity.String() {
		return core.Refuse(core.Invalid, refusal.ClaimOfOtherLogin)
	}
	return applyLogin(m, x, &c.Claim, func() core.Result {
		if t.Login == nil {
			return new(core.BatchLogin{Transact: *t, Alias: c.Alias}).Apply(m, x)
		}
		if l, contained := m.ContainmentOfAccount(mt.Accessor, c.Claim.Name, t.Login.Token.Login.Origin); contained {
			return core.Refuse(core.Forbidden, refusal.SourceContained, l.Name)
		}
		return t.Apply(m, x)
	})
}

func (c *EntityLogin) GoingBack(m *core.Machine) core.Outcome {
	return claimHolds(m, &c.Claim, c.Transact.WritesHold(m, true))
}

// applyLogin verifies a claim, applies the rest of the login, and records the claim if that succeeds.
func applyLogin(m *core.Machine, x *core.ApplyContext, c *identity.Claim, rest func() core.Result) core.Result {
	a, store := &m.Entities, x.Identities(m)
	if !a.Meta.Supports(core.IdentityVersion) {
		return core.Refuse(core.Invalid, refusal.IdentityUnsupported, core.IdentityVersion)
	}
	if !a.Meta.Supports(core.ProofVersion) && (c.GroupSource != "" || len(c.LoginCustom) > 0) {
		return core.Refuse(core.Invalid, refusal.ProofUnsupported, core.ProofVersion)
	}
	if err := c.CheckWithin(a.Bounds()); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	outcome := store.Preview(c, a.Meta.At)
	switch {
	case outcome.Entity.Disabled:
		return core.Refuse(core.Forbidden, refusal.PermissionDenied)
	case !store.Expects(c, &outcome):
		return core.Result{Stale: true}
	}
	r := rest()
	if r.Code == 0 && store.RecordLogin(&outcome, a.NextStamp()) {
		a.BeginEpoch(outcome.GroupsChanged)
	}
	return r
}

// ClaimEntity creates the entity of an alias of the token store, or records its use. It is the first
// of two commands of a request with entity_alias; the second one creates the token and is charged.
type ClaimEntity struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Claim  identity.Claim `cbor:"2,keyasint"`
}

func (*ClaimEntity) Kind() core.Kind                      { return KindClaimEntity }
func (*ClaimEntity) Scoped()                              {}
func (*ClaimEntity) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *ClaimEntity) Sender() core.Caller                { return c.Caller }
func (*ClaimEntity) Traits() core.Traits                  { return core.Traits{Uncharged: true} }

func (c *ClaimEntity) Growth(*core.Machine) core.Growth {
	if c.Claim.NewAlias.IsZero() {
		return core.NoGrowth
	}
	return core.OrdinaryGrowth
}

func (c *ClaimEntity) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if ordered.At(m.Mounts.Enabled, m.Namespaces.Acting().Key(core.TokenMount)).Accessor != c.Claim.Mount {
		return core.Refuse(core.Invalid, refusal.ClaimOfOtherLogin)
	}
	return applyLogin(m, x, &c.Claim, func() core.Result { return core.Result{} })
}

// EntityRenewal is a renewal for which the login method has asked its directory again. It also
// replaces the external groups that the entity has at that mount. Other renewals leave the groups
// alone: the claims of an earlier login must not undo those of a later one.
type EntityRenewal struct {
	Transact core.Transact `cbor:"1,keyasint"`
	// Claim has the fields Mount, Name, Groups and Entity.
	Claim identity.Claim `cbor:"2,keyasint"`
}

func (*EntityRenewal) Kind() core.Kind                      { return KindEntityRenewal }
func (*EntityRenewal) Scoped()                              {}
func (c *EntityRenewal) Sender() core.Caller                { return c.Transact.Caller }
func (c *EntityRenewal) Conflicts(m *core.Machine) bool     { return c.Transact.Conflicts(m) }
func (c *EntityRenewal) Growth(m *core.Machine) core.Growth { return c.Transact.Growth(m) }

func (c *EntityRenewal) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	mt, _, _ := x.ResolveMount(m, c.Transact.Mount, c.Transact.UUID)
	if c.Transact.Renew == nil || mt.Accessor != c.Claim.Mount || c.Claim.CheckWithin(m.Entities.Bounds()) != nil {
		return core.Refuse(core.Invalid, refusal.ClaimOfOtherLogin)
	}
	r := c.Transact.Apply(m, x)
	if r.Code == 0 && x.Identities(m).RefreshGroups(&c.Claim, m.Entities.NextStamp()) {
		m.Entities.BeginEpoch(true)
	}
	return r
}

func (c *EntityRenewal) GoingBack(m *core.Machine) core.Outcome {
	return claimHolds(m, &c.Claim, c.Transact.WritesHold(m, true))
}

// ImportLogin repeats for an alias what its last login at an old server has left there: its metadata
// and its external groups. It issues no token.
type ImportLogin struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Claim  identity.Claim `cbor:"2,keyasint"`
}

func (*ImportLogin) Kind() core.Kind                  { return KindImportLogin }
func (*ImportLogin) Scoped()                          {}
func (c *ImportLogin) Sender() core.Caller            { return c.Caller }
func (*ImportLogin) Growth(*core.Machine) core.Growth { return core.OrdinaryGrowth }

func (c *ImportLogin) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if err := x.ResolveAuthAccessor(m, c.Claim.Mount); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	r := applyLogin(m, x, &c.Claim, func() core.Result { return core.Result{} })
	if r.Code == core.Forbidden && m.Meta.Supports(core.MigrationVersion) {
		return c.applyToDisabled(m, x)
	}
	return r
}

func (c *ImportLogin) GoingBack(m *core.Machine) core.Outcome {
	return claimHolds(m, &c.Claim, core.Undone)
}

// applyToDisabled records the claim of a disabled entity, which needs its groups when it is enabled.
func (c *ImportLogin) applyToDisabled(m *core.Machine, x *core.ApplyContext) core.Result {
	a, store := &m.Entities, x.Identities(m)
	outcome := store.Preview(&c.Claim, a.Meta.At)
	if !store.Expects(&c.Claim, &outcome) {
		return core.Result{Stale: true}
	}
	if store.RecordLogin(&outcome, a.NextStamp()) {
		a.BeginEpoch(outcome.GroupsChanged)
	}
	return core.Result{}
}
