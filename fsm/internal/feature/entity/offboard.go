package entity

import (
	"slices"
	"strconv"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Offboard revokes all service and batch tokens of an entity, with their descendants, and disables
// the entity if Disable is set. Expect and the result are those of RevokeByFilter. Tokens can have
// an ID that no stored entity has, so only Disable needs one.
type Offboard struct {
	Caller  core.Caller `cbor:"1,keyasint"`
	Entity  identity.ID `cbor:"2,keyasint"`
	Disable bool        `cbor:"3,keyasint,omitempty"`
	Expect  *uint64     `cbor:"4,keyasint"`
}

func (*Offboard) Kind() core.Kind         { return KindOffboard }
func (*Offboard) Scoped()                 {}
func (c *Offboard) Sender() core.Caller   { return c.Caller }
func (*Offboard) Traits() core.Traits     { return core.Traits{RevokesOthers: true} }
func (*Offboard) Needs() core.Requirement { return needsIdentity }

// DetachedFilter returns the filter that selects the tokens that an entity has detached, and that its
// offboarding therefore spares.
func DetachedFilter(entity identity.ID) string {
	id := strconv.Quote(entity.String())
	return "issuer == " + id + " and owner != " + id
}

// OwnerFilter returns the filter that selects the tokens of an entity.
func OwnerFilter(entity identity.ID) string { return "owner == " + strconv.Quote(entity.String()) }

func (c *Offboard) Preselection() core.PreselectionRequest {
	return core.PreselectionRequest(core.ForRevocation + OwnerFilter(c.Entity))
}

func (c *Offboard) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	id, e, stored := x.ResolveOwner(m, c.Entity)
	if e.ID != id && (stored || c.Disable) { // the caller's policies name the ID before a merge
		return core.Refuse(core.Invalid, refusal.EntityNotFound, c.Entity)
	}
	revocation := search.RevokeByFilter{Filter: OwnerFilter(id), Expect: c.Expect, Dialect: m.FilterDialect()}
	r := revocation.Revoke(m, x, append(e.Merged.Strings(), id.String()), func(*filter.Filter) bool {
		m.RecordOffboarding(id, &e)
		return false
	})
	if r.Code != 0 {
		return r
	}
	if c.Disable && !e.Disabled {
		// This cannot be refused: the entity exists, and only its flag changes.
		new(PutEntity{Change: identity.EntityChange{ID: id, Disabled: new(true)}}).Apply(m, x)
	}
	return r
}

func (c *Offboard) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.TokensHold, func(rw *rewind) { rw.keepOffboarding(c) })
}

// OwnersOfUser returns the sorted entity IDs of the live logins of a user at the mount with that
// UUID. It compares the metadata "username" without regard to case.
func OwnersOfUser(f *core.Frozen, mount, user string, now token.Instant) (ids []string) {
	for login, meta := range f.Forest().LiveView(max(f.Header().At, now)).LoginsAt(mount) {
		if unicode15.EqualFold(meta["username"], user) {
			ids = append(ids, login.Entity)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
