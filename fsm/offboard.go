package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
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

func (*Offboard) needs() requirement {
	return requirement{IdentityVersion, refusal.IdentityUnsupported}
}

// DetachedFilter returns the filter that selects the tokens that an entity has detached, and that its
// offboarding therefore spares.
func DetachedFilter(entity identity.ID) string {
	id := strconv.Quote(entity.String())
	return "issuer == " + id + " and owner != " + id
}

// OwnerFilter returns the filter that selects the tokens of an entity.
func OwnerFilter(entity identity.ID) string { return "owner == " + strconv.Quote(entity.String()) }

func (c *Offboard) preselection() PreselectionRequest {
	return PreselectionRequest(forRevocation + OwnerFilter(c.Entity))
}

func (c *Offboard) apply(m *Machine, x *applyContext) Result {
	e, stored := m.Identities().OfToken(c.Entity.String())
	if e.ID != c.Entity && (stored || c.Disable) { // the caller's policies name the ID before a merge
		return refuse(Invalid, refusal.EntityNotFound, c.Entity)
	}
	revocation := RevokeByFilter{Filter: OwnerFilter(c.Entity), Expect: c.Expect, Dialect: m.FilterDialect()}
	r := revocation.apply(m, x)
	if r.Code != 0 {
		return r
	}
	m.recordOffboarding(c.Entity, &e)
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

// ownerPrefix and the ID of an entity form the name under which revokedPaths holds its offboarding.
// A full table merges these entries like those of one mount.
const ownerPrefix = ":owner/"

// recordOffboarding revokes the batch tokens of an entity, and lets a restore repeat the revocation.
// e is zero if no entity is stored under id.
func (m *Machine) recordOffboarding(id identity.ID, e *identity.Entity) {
	for _, name := range append(e.Merged.Strings(), id.String()) {
		m.revokedPaths.revoke(revokedpath.Entry{Prefix: ownerPrefix + name, Version: m.StateVersion(), At: m.meta.at},
			&m.meta)
	}
}

// batchOwnerRevoked reports whether the entity of a batch token was offboarded after its issue. For
// an orphan without one, the entities of its creators count.
func (m *Machine) batchOwnerRevoked(b *BatchToken) bool {
	if b.Login.Entity != "" {
		return m.offboardedSince(token.Login{Entity: b.Login.Entity}, b.Issued)
	}
	return m.offboardedSince(b.Login, b.Issued)
}

// offboardedSince reports whether one of the entities of l was offboarded after a version of the state.
func (m *Machine) offboardedSince(l token.Login, v revokedpath.Version) bool {
	if m.revokedPaths.Len() == 0 {
		return false
	}
	for entity := range l.Entities {
		if m.revokedPaths.Revokes(ownerPrefix+entity, v) {
			return true
		}
	}
	return false
}

// changeOfOffboarding is the kind of the offboardings in the report of a restore.
const changeOfOffboarding = "offboarding"

// keepOffboardings repeats the offboardings since the snapshot. An entity that was also deleted
// returns disabled.
func (mg *restoreMerge) keepOffboardings(stamp identity.Stamp) {
	m, offboarded := mg.restored, map[string]bool{}
	for _, entry := range mg.present.revokedPaths.All() {
		id, ofEntity := strings.CutPrefix(entry.Prefix, ownerPrefix)
		if !ofEntity || !mg.snapshotVersion.Before(entry.Version) {
			continue
		}
		offboarded[id] = true
		m.revokedPaths.revoke(entry, &m.meta)
		e, stored := m.Identities().OfToken(id)
		if !stored {
			continue
		}
		mg.kept.add(changeOfOffboarding, RestoreKeeps, e.Name)
		if mg.present.Identities().Standing(id) == identity.Deleted && m.Identities().Disable(e, stamp) {
			mg.kept.add(changeOfDisabledEntity, RestoreKeeps, e.Name)
		}
	}
	if len(offboarded) > 0 {
		m.tokens.revokeOwnedBy(offboarded)
		m.dedup.answers.DropAllUsedUp() // their stored answers may contain secrets of these entities
	}
}

// revokeOwnedBy revokes the tokens that count for one of the entities. It reads every token.
func (ts *Tokens) revokeOwnedBy(entities map[string]bool) {
	var owned []forest.Ref
	ts.forest.WalkAlive(ts.meta.at, func(ref forest.Ref) bool {
		if hasEntityIn(ts.forest.Token(ref).Login(), entities) {
			owned = append(owned, ref)
		}
		return true
	})
	for _, ref := range owned {
		ts.forest.Revoke(ref)
	}
}

func hasEntityIn(l token.Login, entities map[string]bool) bool {
	for id := range l.Entities {
		if entities[id] {
			return true
		}
	}
	return false
}
