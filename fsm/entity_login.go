package fsm

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// EntityLogin is a login from IdentityVersion on. In one step, apply writes the storage of the login
// method, creates or updates the entity with its alias and groups, and creates the token. Without
// Transact.Login it stores no token, like BatchLogin.
//
// The result is Stale unless the entity and its policies are those that the proposer expects. Of
// several simultaneous first logins, one thus creates the entity, and the others find it when they
// are proposed again.
type EntityLogin struct {
	Transact Transact       `cbor:"1,keyasint"`
	Claim    identity.Claim `cbor:"2,keyasint"`
	Alias    string         `cbor:"3,keyasint,omitempty"` // as in BatchLogin, if there is no token
}

func (*EntityLogin) Kind() Kind       { return KindEntityLogin }
func (c *EntityLogin) caller() Caller { return c.Transact.Caller }

func (c *EntityLogin) conflicts(m *Machine) bool { return c.Transact.conflicts(m) }

// growth gives an administrator the same reserve by the policies of a group as by the token's own.
func (c *EntityLogin) growth(m *Machine) growth {
	byIdentity := m.rules.growthOfHolder(func(match func(string) bool) bool {
		return slices.ContainsFunc(c.Claim.Policies, match)
	})
	switch own := c.Transact.growth(m); {
	case own != noGrowth:
		return max(own, byIdentity)
	case !c.Claim.NewAlias.IsZero():
		return byIdentity
	}
	return noGrowth
}

func (c *EntityLogin) apply(m *Machine, x *applyContext) Result {
	t := &c.Transact
	if ordered.At(m.mounts.byPath, t.Mount).Accessor != c.Claim.Mount ||
		t.Login != nil && t.Login.Token.Login.Entity != c.Claim.Entity.String() {
		return refuse(Invalid, refusal.ClaimOfOtherLogin)
	}
	return m.identities.login(&c.Claim, func() Result {
		if t.Login == nil {
			return new(BatchLogin{Transact: *t, Alias: c.Alias}).apply(m, x)
		}
		return t.apply(m, x)
	})
}

// login verifies a claim, applies the rest of the login, and records the claim if that succeeds.
func (a *identityArea) login(c *identity.Claim, rest func() Result) Result {
	if !a.meta.supports(IdentityVersion) {
		return refuse(Invalid, refusal.IdentityUnsupported, IdentityVersion)
	}
	if !a.meta.supports(ProofVersion) && (c.GroupSource != "" || len(c.LoginCustom) > 0) {
		return refuse(Invalid, refusal.ProofUnsupported, ProofVersion)
	}
	if err := c.Check(); err != nil {
		return refuseFor(Invalid, err)
	}
	outcome := a.store.Preview(c, a.meta.at)
	switch {
	case outcome.Entity.Disabled:
		return refuse(Forbidden, refusal.PermissionDenied)
	case !a.store.Expects(c, &outcome):
		return Result{Stale: true}
	}
	r := rest()
	if r.Code == 0 && a.store.RecordLogin(&outcome, a.nextStamp()) {
		a.beginEpoch(outcome.GroupsChanged)
	}
	return r
}

// ClaimEntity creates the entity of an alias of the token store, or records its use. It is the first
// of two commands of a request with entity_alias; the second one creates the token and is charged.
type ClaimEntity struct {
	Caller Caller         `cbor:"1,keyasint"`
	Claim  identity.Claim `cbor:"2,keyasint"`
}

func (*ClaimEntity) Kind() Kind       { return KindClaimEntity }
func (c *ClaimEntity) caller() Caller { return c.Caller }
func (*ClaimEntity) traits() traits   { return traits{uncharged: true} }

func (c *ClaimEntity) growth(*Machine) growth {
	if c.Claim.NewAlias.IsZero() {
		return noGrowth
	}
	return ordinaryGrowth
}

func (c *ClaimEntity) apply(m *Machine, _ *applyContext) Result {
	if ordered.At(m.mounts.byPath, tokenMount).Accessor != c.Claim.Mount {
		return refuse(Invalid, refusal.ClaimOfOtherLogin)
	}
	return m.identities.login(&c.Claim, func() Result { return Result{} })
}

// EntityRenewal is a renewal for which the login method has asked its directory again. It also
// replaces the external groups that the entity has at that mount. Other renewals leave the groups
// alone: the claims of an earlier login must not undo those of a later one.
type EntityRenewal struct {
	Transact Transact `cbor:"1,keyasint"`
	// Claim has the fields Mount, Name, Groups and Entity.
	Claim identity.Claim `cbor:"2,keyasint"`
}

func (*EntityRenewal) Kind() Kind                  { return KindEntityRenewal }
func (c *EntityRenewal) caller() Caller            { return c.Transact.Caller }
func (c *EntityRenewal) conflicts(m *Machine) bool { return c.Transact.conflicts(m) }
func (c *EntityRenewal) growth(m *Machine) growth  { return c.Transact.growth(m) }

func (c *EntityRenewal) apply(m *Machine, x *applyContext) Result {
	if c.Transact.Renew == nil || ordered.At(m.mounts.byPath, c.Transact.Mount).Accessor != c.Claim.Mount ||
		c.Claim.Check() != nil {
		return refuse(Invalid, refusal.ClaimOfOtherLogin)
	}
	r := c.Transact.apply(m, x)
	if r.Code == 0 && m.identities.store.RefreshGroups(&c.Claim, m.identities.nextStamp()) {
		m.identities.beginEpoch(true)
	}
	return r
}

// ImportLogin repeats for an alias what its last login at an old server has left there: its metadata
// and its external groups. It issues no token.
type ImportLogin struct {
	Caller Caller         `cbor:"1,keyasint"`
	Claim  identity.Claim `cbor:"2,keyasint"`
}

func (*ImportLogin) Kind() Kind             { return KindImportLogin }
func (c *ImportLogin) caller() Caller       { return c.Caller }
func (*ImportLogin) growth(*Machine) growth { return ordinaryGrowth }

func (c *ImportLogin) apply(m *Machine, _ *applyContext) Result {
	if err := m.mounts.checkAuthAccessor(c.Claim.Mount); err != nil {
		return refuseFor(Invalid, err)
	}
	r := m.identities.login(&c.Claim, func() Result { return Result{} })
	if r.Code == Forbidden && m.meta.supports(MigrationVersion) {
		return c.applyToDisabled(&m.identities)
	}
	return r
}

// applyToDisabled records the claim of a disabled entity, which needs its groups when it is enabled.
func (c *ImportLogin) applyToDisabled(a *identityArea) Result {
	outcome := a.store.Preview(&c.Claim, a.meta.at)
	if !a.store.Expects(&c.Claim, &outcome) {
		return Result{Stale: true}
	}
	if a.store.RecordLogin(&outcome, a.nextStamp()) {
		a.beginEpoch(outcome.GroupsChanged)
	}
	return Result{}
}
