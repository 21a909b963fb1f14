package core

import (
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// ownerPrefix and the ID of an entity form the name under which revokedPaths records the offboarding
// of that entity. A full table merges these entries as it merges the paths of one mount.
const ownerPrefix = ":owner/"

// RecordOffboarding revokes the batch tokens of an entity, and lets a restore repeat the revocation.
// e is zero if no entity is stored under id.
func (m *Machine) RecordOffboarding(id identity.ID, e *identity.Entity) {
	for _, name := range append(e.Merged.Strings(), id.String()) {
		m.RevokedPaths.revoke(revokedpath.Entry{Prefix: ownerPrefix + name, Version: m.StateVersion(), At: m.Meta.At},
			m)
	}
}

// batchOwnerRevoked reports whether the entity of a batch token was offboarded after the token was
// issued. For an orphan without an entity, the entities of its creators count.
func (m *Machine) batchOwnerRevoked(b *BatchToken) bool {
	if b.Login.Entity != "" {
		return m.OffboardedSince(token.Login{Entity: b.Login.Entity}, b.Issued)
	}
	return m.OffboardedSince(b.Login, b.Issued)
}

// OffboardedSince reports whether one of the entities of l was offboarded after a version of the state.
func (m *Machine) OffboardedSince(l token.Login, v revokedpath.Version) bool {
	if m.RevokedPaths.Len() == 0 {
		return false
	}
	for entity := range l.Entities {
		if m.RevokedPaths.Revokes(ownerPrefix+entity, v) {
			return true
		}
	}
	return false
}

// changeOfOffboarding is the kind of the offboardings in the report of a restore.
const changeOfOffboarding = "offboarding"

// KeepOffboardings repeats the offboardings since the snapshot. An entity that was also deleted
// returns disabled.
func (mg *RestoreMerge) KeepOffboardings(stamp identity.Stamp) {
	m, offboarded := mg.Restored, map[string]bool{}
	var entries []revokedpath.Entry
	for _, entry := range mg.Present.RevokedPaths.All() {
		id, ofEntity := strings.CutPrefix(entry.Prefix, ownerPrefix)
		if !ofEntity || !mg.SnapshotVersion.Before(entry.Version) {
			continue
		}
		offboarded[id] = true
		entries = append(entries, entry)
		e, stored := m.Identities().OfToken(id)
		if !stored {
			continue
		}
		mg.Kept.Add(changeOfOffboarding, RestoreKeeps, e.Name)
		if mg.Present.Identities().Standing(id) == identity.Deleted && m.Identities().Disable(e, stamp) {
			mg.Kept.Add(changeOfDisabledEntity, RestoreKeeps, e.Name)
		}
	}
	if len(offboarded) > 0 {
		m.RevokedPaths.keep(entries, m)
		m.Tokens.revokeOwnedBy(offboarded, func(forest.Token) {})
		m.Dedup.Answers.DropAllUsedUp() // their stored answers may contain secrets of these entities
	}
}

// revokeOwnedBy revokes the tokens that count for one of the entities, and passes each to note. It reads
// every token.
func (ts *Tokens) revokeOwnedBy(entities map[string]bool, note func(forest.Token)) {
	var owned []forest.Ref
	ts.Forest.WalkAlive(ts.Meta.At, func(ref forest.Ref) bool {
		if HasEntityIn(ts.Forest.Token(ref).Login(), entities) {
			owned = append(owned, ref)
		}
		return true
	})
	for _, ref := range owned {
		note(ts.Forest.Token(ref))
		ts.Forest.Revoke(ref)
	}
}

// HasEntityIn reports whether a token counts for one of the entities.
func HasEntityIn(l token.Login, entities map[string]bool) bool {
	for id := range l.Entities {
		if entities[id] {
			return true
		}
	}
	return false
}
