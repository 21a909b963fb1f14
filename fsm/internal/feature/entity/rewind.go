package entity

import (
	"strings"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// rewind repeats the loss of rights in a restore to a moment.
type rewind struct {
	restore.Part
	// disabled has the entities that were disabled since the moment, by ID; false if that is undone.
	disabled ordered.Tree[bool]
	// deleted has the entities that the copy has lost, by ID.
	deleted map[identity.ID]identity.Entity
}

func (rw *rewind) keepOffboarding(c *Offboard) {
	e, _ := rw.History.Identities().OfToken(c.Entity.String())
	if past, stored := rw.Past.Identities().OfToken(c.Entity.String()); stored {
		rw.Record(restore.LaterRevocation, "offboarding of "+past.Name)
	}
	rw.KeepFilter(OwnerFilter(c.Entity), rw.History.FilterDialect())
	if !rw.Step.Undone {
		rw.Past.RecordOffboarding(c.Entity, &e)
	}
	if c.Disable {
		rw.noteDisabled(c.Entity, true)
	}
}

// noteDisabled follows the flag of an entity for keepDisabled.
func (rw *rewind) noteDisabled(id identity.ID, disabled bool) {
	e, stored := rw.Past.Identities().Entity(id)
	if !stored {
		there, _ := rw.History.Identities().Entity(id)
		e, stored = rw.lostEntity(there.Name)
	}
	switch {
	case !disabled && !rw.Step.Undone:
		rw.disabled = ordered.Delete(rw.disabled, string(id[:]))
	case disabled && stored && !e.Disabled:
		rw.Record(restore.LaterDisable, "entity "+restore.EntityLabel(&e))
		key := string(e.ID[:])
		rw.disabled = ordered.Put(rw.disabled, key, ordered.At(rw.disabled, key) || !rw.Step.Undone, 0)
	}
}

// keepDisabled disables the entities whose disabling holds. It enables the others in the history,
// from which the merge would take them.
func (rw *rewind) keepDisabled() {
	for key, holds := range ordered.All(rw.disabled) {
		m, id := rw.History, identity.ID([]byte(key))
		if holds {
			m = rw.Past
		}
		if e, ok := m.Identities().Entity(id); ok && e.Disabled != holds {
			repeatAtHome(m, id, &PutEntity{Change: identity.EntityChange{ID: id, Disabled: &holds}})
		}
	}
}

// lostEntity returns the entity of the copy with that name, unless the history has it too.
func (rw *rewind) lostEntity(name string) (identity.Entity, bool) {
	e, stored := rw.Past.Identities().EntityByName(name)
	_, survives := rw.History.Identities().Entity(e.ID)
	return e, stored && !survives
}

// deletedEntity describes an entity of the history just before its deletion.
type deletedEntity struct {
	id       identity.ID
	allIDs   []string // with the merged ones
	disabled bool
}

// keepDisablingOf lets a disabling that holds outlast the deletion of its entity. An entity that the copy loses
// or lacks leaves an offboarding, because a later restore of a snapshot would otherwise bring it back enabled.
func (rw *rewind) keepDisablingOf(d deletedEntity) {
	if holds, noted := ordered.Get(rw.disabled, string(d.id[:])); !holds && (noted || !d.disabled) {
		return
	}
	for _, text := range d.allIDs {
		if e, stored := rw.Past.Identities().OfToken(text); stored && rw.Step.Undone {
			rw.disabled = ordered.Put(rw.disabled, string(e.ID[:]), true, 0)
		} else if id, ok := identity.ParseID(text); ok {
			rw.Past.RecordOffboarding(id, &e)
		}
	}
}

// keepEntityDeletions deletes the entities of the step from the copy. name may be "".
func (rw *rewind) keepEntityDeletions(entities []deletedEntity, name string) {
	var ids []identity.ID
	var names, deleted []string
	if e, lost := rw.lostEntity(name); lost {
		entities = append(entities, deletedEntity{id: e.ID, allIDs: []string{e.ID.String()}})
	}
	for _, d := range entities {
		rw.keepDisablingOf(d)
		deleted = append(deleted, d.allIDs...)
	}
	listed := map[identity.ID]bool{}
	for _, id := range deleted {
		if e, stored := rw.Past.Identities().OfToken(id); stored && e.ID.String() == id && !listed[e.ID] {
			listed[e.ID] = true
			ids, names = append(ids, e.ID), append(names, restore.EntityLabel(&e))
		}
	}
	if len(ids) > 0 {
		rw.Record(restore.LaterDeletion, "entity "+strings.Join(names, ", "))
	}
	for _, id := range ids {
		if !rw.Step.Undone {
			if rw.deleted == nil {
				rw.deleted = map[identity.ID]identity.Entity{}
			}
			rw.deleted[id], _ = rw.Past.Identities().Entity(id)
			repeatAtHome(rw.Past, id, &DeleteEntities{IDs: []identity.ID{id}})
		}
	}
}

// keepEntityReturn takes a deletion in the copy back, after an undo has done that in the history. The entity
// returns as it was at the moment, without what the undo has left out.
func (rw *rewind) keepEntityReturn(returned identity.Entity) {
	for _, text := range append(returned.Merged.Strings(), returned.ID.String()) {
		id, _ := identity.ParseID(text)
		if e, lost := rw.deleted[id]; lost && !rw.Step.Undone {
			delete(rw.deleted, id)
			rw.ChangeIdentities(func(s *identity.Store, stamp identity.Stamp) {
				_ = s.ReturnEntity(e.Within(&returned), stamp) // it stays deleted if the copy has given its keys away
			})
		}
	}
}

// repeatAtHome applies a command in the namespace of an entity or a group. Every other namespace is refused, even root.
func repeatAtHome(m *core.Machine, id identity.ID, c core.Command) {
	name, _ := m.Identities().NameOf(id)
	m.RepeatIn(namespace.Of(name), c)
}
