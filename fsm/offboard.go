package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// Offboard revokes all service and batch tokens of an entity, with their descendants, and disables
// the entity if Disable is set. Expect and the result are those of RevokeByFilter. Tokens can have
// an ID that no stored entity has, so only Disable needs one.
type Offboard struct {
	Caller  Caller      `cbor:"1,keyasint"`
	Entity  identity.ID `cbor:"2,keyasint"`
	Disable bool        `cbor:"3,keyasint,omitempty"`
	Expect  *uint64     `cbor:"4,keyasint"`
}

func (*Offboard) Kind() Kind       { return KindOffboard }
func (c *Offboard) caller() Caller { return c.Caller }
func (*Offboard) traits() traits   { return traits{revokesOthers: true} }

// OwnerFilter returns the filter that selects the tokens of an entity.
func OwnerFilter(entity identity.ID) string { return "owner == " + strconv.Quote(entity.String()) }

func (c *Offboard) preselection() PreselectionRequest {
	return PreselectionRequest(forRevocation + OwnerFilter(c.Entity))
}

func (c *Offboard) apply(m *Machine, x *applyContext) Result {
	e, stored := m.Identities().OfToken(c.Entity.String())
	switch {
	case m.meta.version < IdentityVersion:
		return refuse(Invalid, refusal.IdentityUnsupported, IdentityVersion)
	case e.ID != c.Entity && (stored || c.Disable): // the caller's policies name the ID before a merge
		return refuse(Invalid, refusal.EntityNotFound, c.Entity)
	}
	revocation := RevokeByFilter{Filter: OwnerFilter(c.Entity), Expect: c.Expect, Dialect: m.FilterDialect()}
	r := revocation.apply(m, x)
	if r.Code != 0 {
		return r
	}
	for _, id := range append(e.Merged.Strings(), c.Entity.String()) {
		m.revokedPaths.revoke(revokedpath.Entry{Prefix: ownerPath(id), Version: m.StateVersion(), At: x.at}, m.meta.version)
	}
	if c.Disable && !e.Disabled {
		// This cannot be refused: the entity exists, and only its flag changes.
		new(PutEntity{Change: identity.EntityChange{ID: c.Entity, Disabled: new(true)}}).apply(m, x)
	}
	return r
}

// OwnersOfUser returns the sorted entity IDs of the live logins of a user at the mount with that
// UUID. It compares the metadata "username" without regard to case.
func (f *Frozen) OwnersOfUser(mount, user string, now token.Instant) (ids []string) {
	for login, meta := range f.forest().LiveView(max(f.header.At, now)).LoginsAt(mount) {
		if strings.EqualFold(meta["username"], user) {
			ids = append(ids, login.Entity)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// ownerPath returns the name under which revokedPaths holds the revocation of an entity's batch
// tokens. A full table merges these entries like those of one mount.
func ownerPath(entity string) string { return ":owner/" + entity }

// batchOwnerRevoked reports whether the entity of a batch token was offboarded after its issue. For
// an orphan without one, the entities of its creators count.
func (m *Machine) batchOwnerRevoked(b *BatchToken) bool {
	if m.revokedPaths.Len() == 0 {
		return false
	}
	if b.Login.Entity != "" {
		return m.revokedPaths.Revokes(ownerPath(b.Login.Entity), b.Issued)
	}
	for creator := range b.Login.Entities {
		if m.revokedPaths.Revokes(ownerPath(creator), b.Issued) {
			return true
		}
	}
	return false
}
